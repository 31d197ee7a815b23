import { Args } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { endedText, knownRepair } from '../../cli/repair/known-repairs.js';
import { printRepair } from '../../cli/repair/follow-repair.js';
import { repairsOfAll } from '../../cli/repair/repairs-of-all.js';

/** Stops a repair. */
export default class RepairCancel extends ClientCommand {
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
      const all = await repairsOfAll(client, args.repair);
      const { endpoint, job } = knownRepair(all, args.repair);
      // Cancel even a finished repair, because its final state may not have been persisted.
      const { jobs } = await client.repair(endpoint, { action: 'cancel', job: job.id });
      const after = jobs[0] ?? job;
      const message = endedText(job, after);
      const shown = message === '' ? undefined : { code: 'KV_REPAIR_ENDED', message };
      await printRepair(this, after, { hasReported: shown, ...all.status });
    });
  }
}
