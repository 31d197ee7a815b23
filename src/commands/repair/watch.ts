import { Args } from '@oclif/core';
import { EXIT } from '../../cli/errors/exit-codes.js';
import { knownRepair } from '../../cli/repair/known-repairs.js';
import { RepairCommand } from '../../cli/repair/follow-repair.js';

/** Watches a repair until it finishes. */
export default class RepairWatch extends RepairCommand {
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
      const all = await this.repairs(client, args.repair);
      const one = knownRepair(all, args.repair);
      return { status: all.status, job: await this.follow(client, one, signal) };
    });
    await this.printJob(job, status);
  }
}
