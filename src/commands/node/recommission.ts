import { Args } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { changeTopology, topologyResult } from '../../cli/rebalance/plan-workflow.js';
import { KvError } from '../../core/errors.js';
import { jobOf } from '../../core/rebalance/topology-plan.js';
import type { PlannedChangeView, TopologyView } from '../../core/rebalance/topology-views.js';

/** Cancels a node's staged departure. */
export default class NodeRecommission extends ClientCommand {
  static override readonly summary = 'keep a node that is staged to leave';

  static override readonly description =
    'Undoes `kv node decommission --stage` or `kv node remove --stage`. If the plan has already started, use `kv job cancel`, which cancels the whole plan.';

  static override readonly examples = ['<%= config.bin %> <%= command.id %> n5'];

  static override readonly args = {
    node: Args.string({ description: 'node name', ignoreStdin: true, required: true }),
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeRecommission);
    const { node } = args;
    await this.withClient(flags, async (client) => {
      checkStaged(await client.askAny((one, ms) => one.topology(ms)), node);
      const view = await changeTopology({ client }, { action: 'discard', node });
      await this.print({
        cluster: view.cluster,
        viewedFrom: view.viewedFrom,
        result: { node, ...topologyResult(view) },
        text: () => (this.quiet ? '' : `${node} stays in the cluster.\n`),
      });
    });
  }
}

/** @throws KvError KV_PLAN_REFUSED if the node is not staged to leave */
function checkStaged({ staged, plan }: TopologyView, node: string): void {
  const leaves = (change: PlannedChangeView): boolean =>
    change.node === node && (change.kind === 'leave' || change.kind === 'remove');
  if (staged.some(leaves)) return;
  const leaving = [plan, plan?.interrupted].find((one) => one?.changes.some(leaves));
  if (leaving === undefined)
    throw new KvError('KV_PLAN_REFUSED', `${node} is not staged to leave`, {
      hints: ['kv cluster plan'],
    });
  const job = jobOf(leaving);
  throw new KvError(
    'KV_PLAN_REFUSED',
    `${node} is leaving as part of running plan ${job}: you can only cancel the whole plan`,
    { hints: [`kv job show ${job}`] },
  );
}
