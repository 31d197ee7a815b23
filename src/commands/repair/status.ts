import { Args } from '@oclif/core';
import { ClientCommand } from '../../cli/client-command.js';
import { missingWarnings } from '../../cli/output/envelope.js';
import { knownRepair } from '../../cli/repair/known-repairs.js';
import { renderRepairJobs } from '../../cli/repair/render-repair.js';
import { repairResult } from '../../cli/repair/follow-repair.js';
import { repairsOfAll } from '../../cli/repair/repairs-of-all.js';

/** Shows a repair's progress. */
export default class RepairStatus extends ClientCommand {
  static override readonly summary = "show a repair's progress";

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> r-7c1e',
  ];

  static override readonly args = {
    repair: Args.string({
      description: 'repair id [default: the newest running repair, or else the newest]',
      ignoreStdin: true,
    }),
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(RepairStatus);
    const all = await this.withClient(flags, (client) => repairsOfAll(client, args.repair));
    const { cluster, viewedFrom } = all.status;
    if (args.repair !== undefined || all.found.length > 0) {
      // An unreachable node may have a newer repair.
      const missing = args.repair === undefined ? all.missing : [];
      await this.print(repairResult(knownRepair(all, args.repair).job, { ...all.status, missing }));
      return;
    }
    await this.print({
      cluster,
      viewedFrom,
      partial: all.missing,
      warnings: missingWarnings(all.missing),
      result: { repairs: [] },
      text: (options) => renderRepairJobs(all, options),
    });
  }
}
