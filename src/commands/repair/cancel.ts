import { Args } from '@oclif/core';
import { endedText, knownRepair } from '../../cli/repair/known-repairs.js';
import { RepairCommand } from '../../cli/repair/follow-repair.js';

/** Stops a repair. */
export default class RepairCancel extends RepairCommand {
  static override readonly summary = 'cancel a repair, keeping finished work';

  static override readonly examples = ['<%= config.bin %> <%= command.id %> r-7c1e'];

  static override readonly args = {
    repair: Args.string({
      description: 'repair id, as shown by kv repair list',
      ignoreStdin: true,
      required: true,
    }),
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(RepairCancel);
    await this.withClient(flags, async (client) => {
      const all = await this.repairs(client, args.repair);
      const { endpoint, job } = knownRepair(all, args.repair);
      // Cancel even a finished repair, because its final state may not have been persisted.
      const { jobs } = await client.repair(endpoint, { action: 'cancel', job: job.id });
      const after = jobs[0] ?? job;
      const message = endedText(job, after);
      const shown = message === '' ? undefined : { code: 'KV_REPAIR_ENDED', message };
      await this.printJob(after, all.status, shown);
    });
  }
}
