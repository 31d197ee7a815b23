import { ClientCommand } from '../../cli/client-command.js';
import { DECISION_FLAGS, DECISION_HINTS, decisionsIn } from '../../cli/dc/decision-flags.js';
import { carryOut, withPlan } from '../../cli/rebalance/plan-workflow.js';
import { planFlags, YES_FLAG } from '../../cli/rebalance/topology-flags.js';

/** Starts the staged changes. */
export default class ClusterCommit extends ClientCommand {
  static override readonly summary = 'start all staged changes as one plan';

  static override readonly description =
    'The cluster keeps serving requests while data moves. The plan runs on the cluster, so Ctrl-C only detaches. Use `kv job` to watch, pause or cancel it. While a plan runs, only staged removals and replacements of dead nodes can start, and they interrupt it.\n\nA plan needs a decision if it would copy a namespace to a new data centre, or make its default level need the link between data centres. Give one with the data centre flags, as for `kv dc add`.';

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --dry-run',
    '<%= config.bin %> <%= command.id %> --yes --detach',
    '<%= config.bin %> <%= command.id %> --decide copy-local --keep audit',
  ];

  static override readonly flags = { ...planFlags(), ...YES_FLAG, ...DECISION_FLAGS };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterCommit);
    await withPlan(this, flags, (session) =>
      carryOut(session, {
        change: { action: 'commit' },
        flags,
        decisions: decisionsIn(flags),
        decisionHints: DECISION_HINTS,
      }),
    );
  }
}
