import { Flags } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { changesText, discardedText } from '../../cli/rebalance/plan-text.js';
import { askYes, changeTopology, topologyResult } from '../../cli/rebalance/plan-workflow.js';
import { NO_INPUT_FLAG, YES_FLAG } from '../../cli/rebalance/topology-flags.js';
import { KvError } from '../../core/errors.js';
import type { PlannedChangeView, TopologyView } from '../../core/rebalance/topology-views.js';

/** Discards staged changes. */
export default class ClusterDiscard extends ClientCommand {
  static override readonly summary = 'discard staged changes';

  static override readonly description =
    'A node that was waiting to join is removed from the cluster and exits. To retry, start it again with --join; you can reuse its data directory. To cancel a running plan, use `kv job cancel`.';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --node n4 --yes',
  ];

  static override readonly flags = {
    node: Flags.string({ helpValue: 'NODE', summary: 'only the changes staged for this node' }),
    ...NO_INPUT_FLAG,
    ...YES_FLAG,
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterDiscard);
    const { node } = flags;
    await this.withClient(flags, async (client) => {
      const dropped = droppedOf(await client.askAny((one, ms) => one.topology(ms)), node);
      await askYes(this, `Discard staged changes (${changesText(dropped)})`, flags);
      const expected = dropped.map(({ text }) => text);
      const view = await changeTopology({ client }, { action: 'discard', node }, { expected });
      await this.print({
        cluster: view.cluster,
        viewedFrom: view.viewedFrom,
        result: { discarded: dropped, ...topologyResult(view) },
        text: ({ width }) => (this.quiet ? '' : discardedText(dropped, width)),
      });
    });
  }
}

/** Returns the changes to discard. @throws KvError KV_PLAN_REFUSED if there are none */
function droppedOf(
  { staged, plan }: TopologyView,
  node: string | undefined,
): readonly PlannedChangeView[] {
  const dropped = staged.filter((change) => node === undefined || change.node === node);
  if (dropped.length > 0) return dropped;
  const what = node === undefined ? 'nothing is staged' : `nothing is staged for ${node}`;
  const why = plan === undefined ? '' : '; to stop the running plan, cancel its job';
  throw new KvError('KV_PLAN_REFUSED', `${what}${why}`, {
    hints: ['kv cluster plan', 'kv job list'],
  });
}
