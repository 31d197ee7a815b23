import { ClientCommand } from '../../cli/client-command.js';
import { DC_ARG } from '../../cli/dc/dc-flags.js';
import { DECISION_FLAGS, DECISION_HINTS, decisionsIn } from '../../cli/dc/decision-flags.js';
import { carryOut, withPlan } from '../../cli/rebalance/plan-workflow.js';
import { planFlags, YES_FLAG } from '../../cli/rebalance/topology-flags.js';

/** Adds the waiting nodes of a data centre, and decides which namespaces it stores. */
export default class DcAdd extends ClientCommand {
  static override readonly summary = 'add a data centre, and choose the namespaces that it stores';

  static override readonly description = `First start all its nodes with --dc and --join, so that they are waiting to join. They join in one plan.

Every namespace whose data centres you have not chosen needs a decision, \`default\` included. The others stay where they are unless you name them, and the plan lists those that are left in one data centre. A copied namespace whose default level is \`quorum\` counts the replicas of both data centres, and so depends on the link. --copy-local avoids that with \`local-quorum\`, at which one data centre may read older values than the other has written.

The command is safe to repeat: it watches its plan if that is still running. Run it later to copy more namespaces. Ctrl-C detaches.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> dc2 --dry-run',
    '<%= config.bin %> <%= command.id %> dc2 --decide copy-local --keep audit',
    '<%= config.bin %> <%= command.id %> dc2 --decide keep --copy orders --replicas 2 --yes',
  ];

  static override readonly args = DC_ARG;

  static override readonly flags = { ...DECISION_FLAGS, ...planFlags(), ...YES_FLAG };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(DcAdd);
    await withPlan(this, flags, (session) =>
      carryOut(session, {
        change: { action: 'add-dc', dc: args.dc },
        flags,
        decisions: decisionsIn(flags),
        decisionHints: DECISION_HINTS,
      }),
    );
  }
}
