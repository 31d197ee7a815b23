import { DECISION_FLAGS, DECISION_HINTS, decisionsIn } from '../../cli/dc/decision-flags.js';
import { TopologyCommand } from '../../cli/rebalance/plan-workflow.js';
import { planFlags, YES_FLAG } from '../../cli/rebalance/topology-flags.js';

/** Starts the staged changes. */
export default class ClusterCommit extends TopologyCommand {
  static override readonly summary = 'start all staged changes as one plan';

  static override readonly description =
    'The cluster keeps serving requests while data moves. The plan runs on the cluster, so Ctrl-C only detaches. Use `kv job` to watch, pause or cancel it. While a plan runs, only staged removals and replacements of dead nodes can start, and they interrupt it.\n\nA plan needs a decision if it would copy a namespace to a new data centre, or make its default level need the link between data centres. Give one with the data centre flags, as for `kv dc add`. With --yes and none of those flags, the command warns and proceeds.';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --dry-run',
    '<%= config.bin %> <%= command.id %> --yes --detach',
    '<%= config.bin %> <%= command.id %> --decide copy-local --keep audit',
  ];

  static override readonly flags = { ...planFlags(), ...YES_FLAG, ...DECISION_FLAGS };

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterCommit);
    await this.withClient(flags, async (client, signal) => {
      const request = {
        change: { action: 'commit' },
        checks: flags.checks,
        stage: false,
        dryRun: flags['dry-run'],
        detach: flags.detach,
        decisions: decisionsIn(flags),
        decisionHints: DECISION_HINTS,
        isConfirmed: flags.yes,
        confirm: () => this.askYes('Start this plan', flags),
      } as const;
      await this.carryOut(await this.describe(client), request, signal);
    });
  }
}
