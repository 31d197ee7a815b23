import { tmpdir } from 'node:os';
import { Flags } from '@oclif/core';
import { ACCESS_FLAGS, accessOf, dirArg } from '../cli/backup/backup-flags.js';
import { ClientCommand, untilInterrupted } from '../cli/client-command.js';
import { Interrupted } from '../cli/errors/exit-codes.js';
import { pathFlag } from '../cli/flags.js';
import { replicationFlag } from '../cli/namespace/namespace-flags.js';
import { LiveText } from '../cli/output/live-text.js';
import { cleanText } from '../cli/output/show-key.js';
import { parseMoment } from '../cli/restore/moment.js';
import { renderRestore, type RestoreResult } from '../cli/restore/render-restore.js';
import { RestoreJobs } from '../cli/restore/restore-jobs.js';
import { RestoreProgress } from '../cli/restore/restore-progress.js';
import { RestoreRun, type RestoreOptions } from '../cli/restore/restore-run.js';
import { SELECTION_FLAGS, selectionOf } from '../cli/restore/selection-flags.js';
import { shareOf } from '../cli/restore/share-flags.js';
import type { KvClient } from '../client/client.js';
import { systemEnv } from '../client/grpc/system-env.js';
import { workersText } from '../core/backup/restore-state.js';
import { badUsage } from '../core/errors.js';
import { BULK_GROWING_PERCENT, tuneHeap } from '../server/process/heap.js';

/** Batches are spread over this many of the endpoints. */
const COORDINATORS = 6;
const LIST = { multiple: true, multipleNonGreedy: true, delimiter: ',' } as const;

/** Restores a backup into a running cluster. */
export default class Restore extends ClientCommand {
  static override readonly summary = 'restore a backup into an empty cluster or a new namespace';

  static override readonly description = `Reads DIR on this machine, verifies the whole backup, writes its keys to the cluster and checks that each one arrived. The cluster can have any size and replication. A restore never overwrites data: each target namespace must be missing or empty.

--prefix and --tag restore only some keys. With both, a key needs one of the prefixes and one of the tags. To undo a mistake, restore the keys under another name, check them, and copy them back with \`kv export\` and \`kv import\`.

To resume an interrupted restore, run the same command again. It keeps its progress in --temp-dir. Writes and deletes made in the meantime are kept. Retention spares the backup meanwhile, if this command may write to DIR. Repeating a complete restore does not undo later writes or deletes either: to start afresh, drop the namespace first.

From the first write, \`kv job list\` shows the progress, and \`kv job cancel\` stops the restore.

--jobs uses several cores. --worker divides the restore among machines, which must share DIR and --temp-dir and run at the same time. The cluster's status lists the workers that are not done.

Values, expiry times, siblings and namespace settings are restored. Keys get new versions. Users, cluster settings and the backup schedule are not restored.

To bring back a whole cluster in its old shape, start its nodes with --restore instead. That is much faster, and keeps versions and settings. It also keeps the users if the backup has them.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> /mnt/backups --dry-run',
    '<%= config.bin %> <%= command.id %> /mnt/backups',
    '<%= config.bin %> <%= command.id %> /mnt/backups --worker 3/300 --jobs 4 --temp-dir /mnt/scratch',
    '<%= config.bin %> <%= command.id %> /mnt/backups -n orders --as orders-before',
    '<%= config.bin %> <%= command.id %> /mnt/backups -n orders --as orders-before --at 2026-03-01T14:05:00Z',
    '<%= config.bin %> <%= command.id %> /mnt/backups -n bank --as bank-before --at 2026-03-01T14:05:00Z --tag alice --tag bob',
  ];

  static override readonly args = {
    dir: dirArg({
      description: "backup directory or s3://BUCKET/PREFIX, with every node's folder",
      required: true,
    }),
  };

  static override readonly flags = {
    backup: Flags.string({ helpValue: 'ID', summary: 'backup to restore [default: the newest]' }),
    at: Flags.string({
      helpValue: 'TIME',
      summary: 'restore an earlier moment, such as 2026-03-01T14:05:00Z',
    }),
    namespace: Flags.string({
      char: 'n',
      helpValue: 'NAME',
      summary: 'namespaces to restore [default: all]',
      ...LIST,
    }),
    ...SELECTION_FLAGS,
    as: Flags.string({ helpValue: 'NAME', summary: 'restore the namespace under this name' }),
    replication: replicationFlag({
      summary: 'replicas of the namespaces that are created [default: as in the backup]',
    }),
    'dry-run': Flags.boolean({
      default: false,
      summary: 'check the backup and the cluster, and count the keys; write nothing',
    }),
    without: Flags.string({
      helpValue: 'NODE',
      summary: "ignore a node's damaged or missing data, and use the other replicas",
      ...LIST,
    }),
    'accept-loss': Flags.boolean({
      summary: 'restore what is readable, even if acknowledged writes are missing',
    }),
    worker: Flags.string({
      helpValue: 'I/N',
      summary: 'do one of N shares, such as 3/300; needs a --temp-dir that all workers share',
    }),
    jobs: Flags.string({
      char: 'j',
      helpValue: 'N',
      summary: 'processes to use on this machine [default: 1]',
    }),
    'temp-dir': pathFlag({
      helpValue: 'DIR',
      summary:
        "where to sort the keys and keep progress [default: the system's temporary directory]",
    }),
    ...ACCESS_FLAGS,
  };

  async run(): Promise<void> {
    const { flags, args } = await this.parse(Restore);
    const { as, replication, namespace: namespaces = [], without = [] } = flags;
    const { 'dry-run': dryRun, 'accept-loss': acceptsLoss } = flags;
    if (as !== undefined && namespaces.length !== 1)
      throw badUsage('--as renames one namespace: choose it with -n NAME');
    const atMs = flags.at === undefined ? undefined : parseMoment(flags.at);
    const tempDir = flags['temp-dir'] ?? tmpdir();
    const request = {
      dir: args.dir,
      id: flags.backup,
      atMs,
      namespaces,
      selection: selectionOf(flags),
      without,
      acceptsLoss,
      tempDir,
      dryRun,
      share: shareOf(flags),
      ...accessOf(flags),
    };
    const endpoints = this.endpoints();
    tuneHeap(BULK_GROWING_PERCENT);
    const { withBackup } = await import('../restore/io/open-backup.js');
    await withBackup(request, async (source) => {
      const { connect } = await import('../cli/connect.js');
      const { onWarning, clusterChoice } = this.clusterOptions();
      const security = await this.security();
      const limits = { dialTimeoutMs: flags['dial-timeout'], timeoutMs: flags.timeout };
      // The default endpoints are on this machine, so more connections would gain nothing.
      const count = flags.endpoint === undefined ? 1 : Math.min(COORDINATORS, endpoints.length);
      const connections = Array.from({ length: count }, (_, index) => {
        // Workers that are given the same long list use different parts of it.
        const at = ((source.share.worker - 1) * count + index) % endpoints.length;
        const own = count === 1 ? endpoints : [...endpoints.slice(at), ...endpoints.slice(0, at)];
        return { endpoints: own, security, clusterChoice, ...limits };
      });
      const clients = connections.map((options) => connect({ onWarning, ...options }));
      const pinned = { ...request, id: source.id, share: source.share };
      const jobs = new RestoreJobs({ request: pinned, connections });
      try {
        await this.#restore(clients, { source, as, replication, dryRun, acceptsLoss, jobs });
      } finally {
        for (const client of clients) client.close();
        await jobs.stop();
      }
    });
  }

  async #restore(
    clients: readonly KvClient[],
    options: Omit<RestoreOptions, 'onProgress' | 'onWaiting'> & { readonly jobs: RestoreJobs },
  ): Promise<void> {
    const { source, dryRun } = options;
    if (
      !this.wantsJson &&
      source.fitsByNode === true &&
      (options.as ?? options.replication) === undefined
    )
      await this.note(
        'to bring back the whole cluster in its old shape, it is much faster to start empty nodes with --restore\ntry: kv node start --help',
      );
    const at = new Date(source.atMs).toISOString();
    const startMs = performance.now();
    const live = new LiveText(this.quiet ? {} : process.stderr, (text) => this.output.note(text));
    const progress = new RestoreProgress({
      live,
      width: this.noteOptions.width,
      note: (text) => this.note(text),
    });
    let run: RestoreRun | undefined;
    const { cluster, files, warnings, ...report } = await untilInterrupted((interrupt) => {
      const signal = AbortSignal.any([interrupt, options.jobs.signal]);
      run = new RestoreRun(
        { ...systemEnv(), clients, signal },
        {
          ...options,
          onWarning: (warning) => this.warnOnce(warning),
          onProgress: (step, done, total) => progress.update(step, done, total),
          onWaiting: (workers, folder) =>
            progress.note(cleanText(`waiting for ${workersText(workers)} to write to ${folder}`)),
        },
      );
      return run.run();
    })
      .catch((error: unknown) => {
        throw error instanceof Interrupted
          ? new Interrupted(run?.leftBehind ?? 'nothing was written')
          : error;
      })
      .finally(() => progress.end());
    const result: RestoreResult = {
      backup: { id: source.id, cluster: source.cluster, at, ...files },
      worker: source.share.worker,
      workers: source.share.workers,
      dryRun,
      ...report,
      tookMs: Math.round(performance.now() - startMs),
    };
    await this.print({
      cluster,
      result,
      warnings,
      text: (renderOptions) => (this.quiet ? '' : renderRestore(result, renderOptions)),
    });
  }
}
