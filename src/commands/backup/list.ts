import { ACCESS_FLAGS, accessOf, dirArg } from '../../cli/backup/backup-flags.js';
import { backupRows, backupTable, periodLines } from '../../cli/backup/backup-list.js';
import { BaseCommand } from '../../cli/base-command.js';
import { adviceLines, document } from '../../cli/output/lines.js';
import { cleanText } from '../../cli/output/show-key.js';
import { readBackups } from '../../host/backup/read-backups.js';
import { periodRows } from '../../restore/io/list-periods.js';

/** Lists the backups in a directory. */
export default class BackupList extends BaseCommand {
  static override readonly summary = 'list the backups in a directory';

  static override readonly description = `Reads only the manifests' summaries, and needs no cluster. A backup is complete, partial (some nodes' folders are elsewhere), expired (retention deleted all but the parts of absent nodes), unfinished or unreadable. ADDED is the data that no older backup holds. A line below the table names each backup that retention spares for an unfinished restore. The last lines give the periods in which \`kv restore --at\` works for every moment.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> /mnt/nfs/kv',
    '<%= config.bin %> <%= command.id %> s3://backups/kv --json',
  ];

  static override readonly args = {
    dir: dirArg({ description: 'local directory, or s3://BUCKET/PREFIX', required: true }),
  };

  static override readonly flags = ACCESS_FLAGS;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(BackupList);
    const { dir } = args;
    const backups = await readBackups(dir, accessOf(flags));
    const rows = await backupRows(backups);
    const periods = periodRows(backups);
    // On one of several hosts every backup is partial, so each state is explained once.
    const problems = new Map(backups.map(({ state, problem }) => [state, problem]));
    problems.delete('expired');
    await this.print({
      result: { dir, backups: rows, periods },
      warnings: [...problems.values()].flatMap((one) =>
        one === undefined ? [] : { code: one.code, message: one.message },
      ),
      text: (options) =>
        document(
          rows.length > 0
            ? [
                ...backupTable(rows, options),
                ...(options.header ? ['', ...periodLines(periods)] : []),
              ]
            : [
                `no backups in ${cleanText(dir)}`,
                ...adviceLines(['kv help backup create'], options),
              ],
        ),
    });
  }
}
