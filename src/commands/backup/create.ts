import { Flags } from '@oclif/core';
import { viewerBackupCaller, followBackup, throwIfFailed } from '../../cli/backup/backup-calls.js';
import { nodeDirArg, SPEC_FLAGS, specOf } from '../../cli/backup/backup-flags.js';
import { absenceWarnings, jobLines } from '../../cli/backup/render-backup.js';
import { ClientCommand } from '../../cli/client-command.js';
import { Interrupted } from '../../cli/errors/exit-codes.js';
import { adviceLines, document } from '../../cli/output/lines.js';
import { Progress } from '../../cli/output/progress.js';
import { cleanText } from '../../cli/output/show-key.js';
import type { BackupJobView } from '../../core/backup/backup-views.js';
import { assert } from '../../stdx/assert.js';
import { backupJob, jobLine } from '../../wording/job-progress.js';

/** Backs up the cluster. */
export default class BackupCreate extends ClientCommand {
  static override readonly summary = 'back up the cluster while it serves';

  static override readonly description = `Every node seals its log and hard-links the segments into its own folder in DIR, on its own host. If DIR is on another file system, it copies them. The backup holds the writes acknowledged before the command began.

Links share a disk with the data, so use --to for a copy that survives the disk. Segments that an earlier backup put there are not copied again.

The files hold the data of all namespaces. -n only lets a backup go on while the other namespaces lack replicas, and needs --with-other-data.

Nodes upload to S3 with their own credentials. If they have a --backup-key-file, they encrypt everything and link nothing.

Ctrl-C detaches; the backup continues. It also continues when nodes restart.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> /var/backups/kv',
    '<%= config.bin %> <%= command.id %> /var/backups/kv --to /mnt/nfs/kv',
    '<%= config.bin %> <%= command.id %> s3://backups/kv --rate 20MiB --detach',
  ];

  static override readonly args = {
    dir: nodeDirArg({
      description: 'directory on each node, or s3://BUCKET/PREFIX',
      required: true,
    }),
  };

  static override readonly flags = {
    ...SPEC_FLAGS,
    detach: Flags.boolean({ summary: 'start the backup and do not wait' }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(BackupCreate);
    const spec = specOf(args.dir, flags);
    const progress = new Progress(this);
    const display = {
      seen: (running: BackupJobView) =>
        progress.print(() => cleanText(jobLine(backupJob(running)))),
      end: () => progress.end(),
    };
    let outcome = 'nothing was done';
    const { cluster, job } = await this.withClient(flags, async (client, signal) => {
      const status = await client.status();
      const call = await viewerBackupCaller(client, status);
      signal.throwIfAborted();
      outcome = ['the backup continues', ...adviceLines(['kv job list'], this.noteOptions)].join(
        '\n',
      );
      const { job: started } = await call({
        action: 'create',
        order: spec,
        withOtherData: flags['with-other-data'],
      });
      assert(started !== undefined, 'a node returns the backup that it starts');
      const watch = { command: this, flags, client, signal };
      const ended = flags.detach
        ? started
        : await followBackup(watch, { status, job: started }, { display });
      return { cluster: status.cluster, job: ended };
    }).catch((error: unknown) => {
      throw error instanceof Interrupted ? new Interrupted(error.outcome ?? outcome) : error;
    });
    throwIfFailed(job);
    await this.print({
      cluster,
      viewedFrom: job.driver,
      result: { ...job, progress: backupJob(job) },
      warnings: absenceWarnings(job.absent),
      text: (options) =>
        document(
          flags.detach
            ? [`backup ${job.id} started`, ...adviceLines([`kv job watch ${job.id}`], options)]
            : jobLines(job, options),
        ),
    });
    const isOnDataDisk = spec.to === undefined && job.parts.some((part) => part.linkedBytes > 0);
    if (isOnDataDisk && !this.wantsJson)
      await this.note('Links share a disk with the data: add --to DIR to keep a copy on another.');
  }
}
