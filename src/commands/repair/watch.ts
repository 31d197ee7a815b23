import { Args } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { EXIT } from '../../cli/errors/exit-codes.js';
import { knownRepair } from '../../cli/repair/known-repairs.js';
import { followRepair, repairOutcome } from '../../cli/repair/follow-repair.js';
import { repairsOfAll } from '../../cli/repair/repairs-of-all.js';

/** Watches a repair until it finishes. */
export default class RepairWatch extends ClientCommand {
  /** An older form of `kv job watch`. */
  static override readonly hidden = true;

  static override readonly summary = 'watch a repair until it finishes';

  static override readonly examples = ['<%= config.bin %> <%= command.id %> r-7c1e'];

  static override readonly args = {
    repair: Args.string({
      description: 'repair id [default: the newest running repair, or else the newest]',
      ignoreStdin: true,
    }),
  };

  protected override readonly follows = true;
  protected override unreadExit = EXIT.unread;

  async run(): Promise<void> {
    const { flags, args } = await this.parse(RepairWatch);
    const { status, job } = await this.withClient(flags, async (client, signal) => {
      const all = await repairsOfAll(client, args.repair);
      const one = knownRepair(all, args.repair);
      const watch = { command: this, flags, client, signal };
      return { status: all.status, job: await followRepair(watch, all.status, one) };
    });
    await this.print(repairOutcome(job, status));
  }
}
