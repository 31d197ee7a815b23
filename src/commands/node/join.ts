import { Args } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { DECISION_FLAGS, DECISION_HINTS, decisionsIn } from '../../cli/dc/decision-flags.js';
import { HOST_FLAG, namesOnHost, targetOf } from '../../cli/node/node-target.js';
import { joinProgress } from '../../cli/rebalance/join-progress.js';
import { carryOut, repeatPlan, withPlan } from '../../cli/rebalance/plan-workflow.js';
import { planFlags, YES_FLAG } from '../../cli/rebalance/topology-flags.js';
import { namesText } from '../../stdx/wording.js';

/** Admits the nodes that are waiting to join. */
export default class NodeJoin extends ClientCommand {
  static override readonly summary = 'admit waiting nodes and move their share of the data to them';

  static override readonly description = `First start each node with \`kv node start --join HOST:PORT\`. This command shows what would move, asks for confirmation, then starts and watches the plan. It is safe to repeat.

Nodes that wait at the same time join in one plan, so name all of them. To combine them with other staged changes, use \`kv cluster commit\`. For a new data centre, use \`kv dc add\`.

Ctrl-C detaches; the plan continues.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> n4',
    '<%= config.bin %> <%= command.id %> n4 n5 --dry-run',
    '<%= config.bin %> <%= command.id %> --host m3 --yes --detach',
  ];

  static override readonly args = {
    node: Args.string({
      description: 'names of the waiting nodes; omit them with --host',
      ignoreStdin: true,
      multiple: true,
    }),
  };

  static override readonly flags = { ...HOST_FLAG, ...planFlags(), ...YES_FLAG, ...DECISION_FLAGS };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(NodeJoin);
    const target = targetOf(args.node?.[0], flags.host);
    await withPlan(this, flags, async (session) => {
      const { client, described } = session;
      const view = await client.askAny((node, ms) => node.topology(ms));
      const names =
        'host' in target ? namesOnHost(described, target.host) : [...new Set(args.node)];
      const repeats = joinProgress(names, view, described);
      const request = {
        change: { action: 'commit' },
        flags,
        decisions: decisionsIn(flags),
        decisionHints: DECISION_HINTS,
        expected: view.staged.map(({ text }) => text),
        already: `${namesText(names)} ${names.length === 1 ? 'has' : 'have'} already joined`,
      } as const;
      if (repeats === undefined) await carryOut(session, request);
      else await repeatPlan(session, { ...view, repeats }, request);
    });
  }
}
