import { ClientCommand } from '../../cli/client-command.js';
import { missingWarnings } from '../../cli/output/envelope.js';
import { renderRepairJobs } from '../../cli/repair/render-repair.js';
import { repairsOfAll } from '../../cli/repair/repairs-of-all.js';

/** Lists manually requested repairs. */
export default class RepairList extends ClientCommand {
  /** An older form of `kv job list`. */
  static override readonly hidden = true;

  static override readonly summary = 'list manually requested repairs, newest first';

  static override readonly examples = ['<%= config.bin %> <%= command.id %>'];

  async run(): Promise<void> {
    const { flags } = await this.parse(RepairList);
    const all = await this.withClient(flags, (client) => repairsOfAll(client, undefined));
    const { status, found, missing } = all;
    await this.print({
      cluster: status.cluster,
      viewedFrom: status.viewedFrom,
      result: { repairs: found.map(({ job }) => job) },
      warnings: missingWarnings(missing),
      partial: missing,
      text: (options) => renderRepairJobs(all, options),
    });
  }
}
