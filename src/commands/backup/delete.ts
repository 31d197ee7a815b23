import { Args, Flags } from '@oclif/core';
import { ACCESS_FLAGS, accessOf, dirArg } from '../../cli/backup/backup-flags.js';
import { holdersText } from '../../cli/backup/backup-list.js';
import { historyNeed } from '../../cli/backup/history-need.js';
import { BaseCommand } from '../../cli/base-command.js';
import { confirmYes, hasUser } from '../../cli/confirm.js';
import type { Warning } from '../../cli/output/envelope.js';
import { KvError } from '../../core/errors.js';
import { openTarget } from '../../host/backup/backup-target.js';
import { deleteParts, markDeleting } from '../../host/backup/delete-parts.js';
import {
  backupCalled,
  FOLDERS_AT_ONCE,
  readBackups,
  type StoredBackup,
} from '../../host/backup/read-backups.js';
import { removeHolds } from '../../host/backup/restore-holds.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { formatSize } from '../../stdx/size.js';
import { countOf } from '../../stdx/wording.js';

/** Deletes one backup from a directory. */
export default class BackupDelete extends BaseCommand {
  static override readonly summary = 'delete a backup from a directory';

  static override readonly description = `Keeps the segments that other backups need, and any file that kv did not write. Needs no cluster. Copies in other directories or on other hosts stay.

Refuses if an unfinished restore needs the backup, because that restore could then never finish. Also refuses if the window of --history needs it. Fails if another backup's unreadable manifest keeps the data from being deleted. In a bucket with versioning, the deleted objects stay as old versions and free no space.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> /mnt/nfs/kv 20260301-023000-9f3a',
  ];

  static override readonly args = {
    dir: dirArg({ description: 'local directory, or s3://BUCKET/PREFIX', required: true }),
    id: Args.string({
      description: 'backup id, from `kv backup list`',
      required: true,
      ignoreStdin: true,
    }),
  };

  static override readonly flags = {
    yes: Flags.boolean({ char: 'y', summary: 'do not ask for confirmation' }),
    'even-if-restoring': Flags.boolean({
      summary: 'delete the backup although an unfinished restore needs it',
    }),
    'accept-gap': Flags.boolean({
      summary: 'delete the backup although the window of --history needs it',
    }),
    ...ACCESS_FLAGS,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(BackupDelete);
    const { dir, id } = args;
    const access = accessOf(flags);
    const all = await readBackups(dir, access);
    const backup = backupCalled(all, id, dir);
    const { files, state, holds, problem } = backup;
    if (problem?.code === 'KV_FORMAT_UNKNOWN') throw problem;
    for (const { folder } of files) if (folder.locked !== undefined) throw folder.locked;
    this.#checkNeeds(all, backup, flags);
    const isLast = state === 'complete' && all.filter((one) => one.state === state).length === 1;
    await confirmYes({
      what: `Delete backup ${id}${isLast ? ', the only complete one here' : ''}`,
      given: flags.yes,
      interactive: hasUser() && !this.wantsJson,
    });
    const folders = [...new Set(files.map(({ folder }) => folder))];
    const warnings: Warning[] = [];
    let exit: KvError['row']['exit'] | undefined;
    let freedBytes = 0;
    let versionedBytes = 0;
    // A command that lists the directory meanwhile must not find a backup that only lacks some parts.
    await eachAtOnce(folders, FOLDERS_AT_ONCE, (folder) => markDeleting(folder, [id]));
    await eachAtOnce(folders, FOLDERS_AT_ONCE, async (folder) => {
      const { blockedBy, ...deleted } = await deleteParts(folder, [id]);
      freedBytes += deleted.freedBytes;
      versionedBytes += deleted.versionedBytes;
      exit ??= blockedBy?.row.exit;
      if (blockedBy !== undefined)
        warnings.push({
          code: blockedBy.code,
          message: `${blockedBy.message}, so all segments in its folder were kept`,
        });
    });
    const own = holds.filter((hold) => hold.backup === id);
    await removeHolds((await openTarget(dir, access)).root, own);
    if (versionedBytes > 0)
      warnings.push({
        code: 'KV_BACKUP_VERSIONED',
        message: `the bucket keeps ${formatSize(versionedBytes)} as old versions: to free them, add a lifecycle rule with NoncurrentVersionExpiration`,
      });
    await this.print({
      result: { dir, id, folders: folders.map(({ path }) => path), freedBytes, versionedBytes },
      warnings,
      exit,
      text: () =>
        `deleted backup ${id} from ${countOf(folders.length, 'node folder')}; freed ${formatSize(freedBytes)}\n`,
    });
  }

  /** @throws KvError KV_BACKUP_HELD if a restore or the history needs the backup, and no flag allows that */
  #checkNeeds(
    all: readonly StoredBackup[],
    { id, holds }: StoredBackup,
    flags: Readonly<Record<'even-if-restoring' | 'accept-gap', boolean>>,
  ): void {
    const restore = holds.length === 0 ? undefined : `${holdersText(holds)} needs backup ${id}`;
    const history = historyNeed(all, id);
    const refusals: string[] = [];
    if (restore !== undefined && !flags['even-if-restoring'])
      refusals.push(`${restore}, so it was kept: finish that restore, or add --even-if-restoring`);
    if (history !== undefined && !flags['accept-gap'])
      refusals.push(`${history}, so it was kept: let retention delete it, or add --accept-gap`);
    if (refusals.length > 0) throw new KvError('KV_BACKUP_HELD', refusals.join('; '));
    if (restore !== undefined)
      this.warnOnce({
        code: 'KV_BACKUP_HELD',
        message: `${restore}, and cannot finish without it`,
      });
    if (history !== undefined)
      this.warnOnce({ code: 'KV_BACKUP_HISTORY_GAP', message: `${history}, which will be a gap` });
  }
}
