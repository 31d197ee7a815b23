import { Args, Flags } from '@oclif/core';
import { ACCESS_FLAGS, accessOf, dirArg } from '../../cli/backup/backup-flags.js';
import { partsToVerify, verifiedLines, verifyBackups } from '../../cli/backup/verify-backups.js';
import { BaseCommand } from '../../cli/base-command.js';
import { document } from '../../cli/output/lines.js';
import { Progress } from '../../cli/output/progress.js';
import { KvError } from '../../core/errors.js';
import { readBackups } from '../../host/backup/read-backups.js';
import { loadNativeChecksum } from '../../host/native-checksum.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { formatSize } from '../../stdx/size.js';

/** Checks the backups in a directory. */
export default class BackupVerify extends BaseCommand {
  static override readonly summary = 'check every byte of the backups in a directory';

  static override readonly description = `Checks that all nodes' parts are there, and verifies the checksum of every frame and record. Needs no cluster. Exits with 74 if a backup is damaged or incomplete. Marks each damaged segment, so that the next backup copies it again. Skips expired backups, and those that are deleted while it runs.

One command uses one core. To verify a large backup sooner, run one for each node or host with --node.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> /mnt/nfs/kv',
    '<%= config.bin %> <%= command.id %> /mnt/nfs/kv 20260301-023000-9f3a',
    '<%= config.bin %> <%= command.id %> /var/backups/kv --partial',
    '<%= config.bin %> <%= command.id %> /mnt/nfs/kv --node n1 --node n2',
  ];

  static override readonly args = {
    dir: dirArg({ description: 'local directory, or s3://BUCKET/PREFIX', required: true }),
    id: Args.string({
      description: 'one backup; default: all finished backups',
      ignoreStdin: true,
    }),
  };

  static override readonly flags = {
    partial: Flags.boolean({ summary: "check only the nodes' folders that are here" }),
    node: Flags.string({
      summary: "check only this node's part; repeat it for several nodes",
      helpValue: 'NAME',
      multiple: true,
      multipleNonGreedy: true,
    }),
    ...ACCESS_FLAGS,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(BackupVerify);
    const { dir, id } = args;
    const all = await readBackups(dir, accessOf(flags));
    const chosen = partsToVerify(all, { dir, id, nodes: flags.node ?? [] });
    await loadNativeChecksum(undefined);
    const progress = new Progress(this);
    const verified = await verifyBackups(chosen, {
      allowsPartial: flags.partial,
      progress: (done, total) =>
        progress.print(() => `verified ${formatSize(done)} of ${formatSize(total)}`),
    }).finally(() => progress.end());
    const deleted = chosen.filter((one) => !verified.some((kept) => kept.id === one.id));
    if (verified.length === 0)
      throw new KvError('KV_BACKUP_DAMAGED', `backup ${deleted[0]!.id} was deleted meanwhile`, {
        hints: [`kv backup list ${shellQuote(dir)}`],
      });
    const backups = verified.map(({ problems, ...rest }) => ({
      ...rest,
      intact: problems.length === 0,
      problems: problems.map(({ code, message }) => ({ code, message })),
    }));
    const skipped = id === undefined ? all.filter(({ state }) => state === 'unfinished') : [];
    const expired = all.flatMap((one) =>
      (one.state === 'expired' && id === undefined) || deleted.some((gone) => gone.id === one.id)
        ? one.id
        : [],
    );
    await this.print({
      result: { dir, backups, expired },
      warnings: skipped.map((one) => ({
        code: 'KV_BACKUP_DAMAGED',
        message: `skipped the unfinished backup ${one.id}`,
      })),
      exit: verified.flatMap(({ problems }) => problems)[0]?.row.exit,
      text: (options) =>
        document([
          ...expired.map((one) => `backup ${one} has expired: skipped what is left of it`),
          ...verified.flatMap((one) => verifiedLines(one, options)),
        ]),
    });
  }
}
