import { ClientCommand } from '../../cli/client-command.js';
import { DC_ARG, DC_REMOVAL_FLAGS } from '../../cli/dc/dc-flags.js';
import { namespacesFlag } from '../../cli/dc/decision-flags.js';
import { carryOut, withPlan } from '../../cli/rebalance/plan-workflow.js';

/** Continues without a data centre that is permanently lost. */
export default class DcAbandon extends ClientCommand {
  static override readonly summary = 'continue without a data centre that is permanently lost';

  static override readonly description = `A partition looks the same as a loss. Confirm by other means that the data centre is off: if it still runs, it keeps accepting writes, and all of them are lost. The command is refused while any node sees one of its nodes alive; use \`kv dc retire\` then.

If the data centre held the majority of the voters, the live nodes choose new ones. One plan then forgets all its nodes, moves its serial homes, and takes it out of every namespace's replication. Writes that had not crossed the link are lost. A running plan continues without the data centre.

A namespace that was stored only there must be named in --lose. It continues empty, with its settings, so that you can restore a backup into it.

Once data moves, the plan cannot be cancelled, and the cluster refuses the abandoned nodes for good. The command is safe to repeat. Ctrl-C detaches.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> dc2 --dry-run',
    '<%= config.bin %> <%= command.id %> dc2 --confirm dc2',
    '<%= config.bin %> <%= command.id %> dc2 --lose cache --confirm dc2',
  ];

  static override readonly args = DC_ARG;

  static override readonly flags = {
    lose: namespacesFlag('namespaces stored only in the lost data centre; they continue empty'),
    ...DC_REMOVAL_FLAGS,
  };

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(DcAbandon);
    const { dc } = args;
    const change = { action: 'abandon-dc', dc, to: flags.to, lose: flags.lose } as const;
    const what = `This abandons ${dc} for good, also if it is only cut off: data stored only there will be permanently lost.`;
    await withPlan(this, flags, (session) =>
      carryOut(session, { change, flags, confirmation: { name: dc, what } }),
    );
  }
}
