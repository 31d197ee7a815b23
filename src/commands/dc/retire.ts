import { ClientCommand } from '../../cli/client-command.js';
import { DC_ARG, DC_REMOVAL_FLAGS } from '../../cli/dc/dc-flags.js';
import { carryOut, withPlan } from '../../cli/rebalance/plan-workflow.js';

/** Takes a live data centre out of the cluster. */
export default class DcRetire extends ClientCommand {
  static override readonly summary = 'retire a live data centre without losing a write';

  static override readonly description = `Move its clients first: local levels fail there once data moves. One plan then copies the writes that only this data centre has, moves its serial homes and votes, and takes it out of every namespace's replication. Its nodes exit, and you can delete their directories.

A namespace that is stored only there moves to the data centre in --to, which is then required.

The command is safe to repeat: it watches its plan if that is still running. Ctrl-C detaches. For a lost data centre, use \`kv dc abandon\`.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> dc2 --dry-run',
    '<%= config.bin %> <%= command.id %> dc2 --to dc1 --confirm dc2',
  ];

  static override readonly args = DC_ARG;

  static override readonly flags = DC_REMOVAL_FLAGS;

  protected override readonly writes = true;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(DcRetire);
    const { dc } = args;
    const change = { action: 'retire-dc', dc, to: flags.to } as const;
    const what = `All nodes of ${dc} will hand over their data and leave. They cannot rejoin as the same nodes.`;
    await withPlan(this, flags, (session) =>
      carryOut(session, { change, flags, confirmation: { name: dc, what } }),
    );
  }
}
