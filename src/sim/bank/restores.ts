import { BACKUP_LIMITS } from '../../core/backup/backup-spec.js';
import { decodeRestoredId } from '../../core/backup/restored-id.js';
import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import type { Random } from '../../env/random.js';
import { hasApplied } from '../../node/serial/receipts/receipts.js';
import type { BackupLogs } from '../../restore/backup-log.js';
import { logsAt } from '../../restore/backup-moment.js';
import { BackupOwners } from '../../restore/backup-owners.js';
import { obstacleOf } from '../../restore/by-node/restored-cluster.js';
import { mergeLogs } from '../../restore/merge-logs.js';
import { TaskRunner } from '../../restore/task-runner.js';
import { assert } from '../../stdx/assert.js';
import { utf8Decode } from '../../stdx/bytes.js';
import { LOG_LIMITS } from '../../store/api/format.js';
import { destroysRecords } from '../faults/fault-parts.js';
import { MemoryWorkFolder } from '../memory-work-folder.js';
import type { ModeParts } from '../run/mode-workload.js';
import { chanceOf } from '../run/world.js';
import { NAMESPACE } from '../serial/serial-calls.js';
import { untilBeatMs } from '../serial/serial-workload.js';
import { pick } from '../workload/key-space.js';
import { restoreProblems, type Restored } from './check-books.js';
import { MemoryBackups } from './memory-backups.js';
import { restoreByNode } from './restore-by-node.js';
import type { Transfer } from './transfer.js';

const ORDER = {
  dir: '/backups',
  namespaces: [],
  bytesPerSecond: BACKUP_LIMITS.bytesPerSecond.default,
};
/** About the longest time between two backups. */
const PAUSE_MS = 20_000;
/** The time that a backup may take to choose its cut. */
const LEAD_MS = 10;
const ALONE = { worker: 1, workers: 1, job: 0, jobs: 1 };

/** Backs the bank up while it runs, and checks what a restore of each backup would write. */
export class Restores {
  readonly #parts: ModeParts;
  readonly #transfers: readonly Transfer[];
  readonly #random: Random;
  readonly #files: MemoryBackups;
  /** The transfers that had been acknowledged when each backup began, by its id. */
  readonly #begun = new Map<string, ReadonlySet<Transfer>>();
  /** The further kind of restore that this seed checks. */
  readonly #extra: 'none' | 'at' | 'by node';
  #isStopped = false;

  /** Create it before the nodes start. */
  constructor(parts: ModeParts, transfers: readonly Transfer[]) {
    const { cluster } = parts.world;
    this.#parts = parts;
    this.#transfers = transfers;
    this.#random = chanceOf(parts.options.seed, 'backups');
    this.#extra = pick(['none', 'at', 'by node'], chanceOf(parts.options.seed, 'restores'));
    // The collector drops small segments within seconds, and with them the history.
    if (this.#extra === 'at') cluster.logLimits = LOG_LIMITS;
    this.#files = new MemoryBackups(cluster);
    cluster.startOptions = { ...cluster.startOptions, backupFiles: this.#files };
  }

  start(): void {
    const { cluster } = this.#parts.world;
    const pauseMs = this.#random.nextFloat() * PAUSE_MS;
    // Most transfers start on the beat, and a backup between them would find nothing in flight.
    const beatMs = untilBeatMs(cluster.scheduler.nowMs() + pauseMs, this.#random);
    cluster.scheduler.after(
      Math.max(0, pauseMs + beatMs - this.#random.nextFloat() * LEAD_MS),
      () => {
        if (this.#isStopped) return;
        this.start();
        if (cluster.running().length === 0) return;
        const { node, process } = pick(cluster.running(), this.#random);
        const applied = new Set(this.#transfers.filter(({ outcome }) => outcome === 'applied'));
        // A fault may refuse or fail the backup. Any other error is a bug, and stops the simulation.
        process.after(0, () => {
          void node.backups
            .call({ action: 'create', order: ORDER }, LIMITS.requestMs)
            .then(({ job }) => job && this.#begun.set(job.id, applied), expected);
        });
      },
    );
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Restores each finished backup by key. Every second one loses a part first, if it can spare one. */
  async check(): Promise<void> {
    const series = [...this.#begun.keys()].flatMap((id) => this.#files.read(id) ?? []);
    for (const whole of series) {
      const backup = this.#random.nextFloat() < 0.5 ? whole : this.#withoutOne(whole);
      const what = `a restore of backup ${backup.id} from ${backup.logs.map(({ name }) => name).join()}`;
      this.#judge(what, await restore({ backup }).catch(expected), this.#transfersIn(backup));
      if (this.#extra === 'at') await this.#checkEarlier(series, whole);
    }
    const last = series.findLast(({ summary }) => obstacleOf(summary) === undefined);
    if (this.#extra !== 'by node' || last === undefined) return;
    const restored = await restoreByNode(this.#parts.world.cluster, last).catch(expected);
    this.#judge(`a restore by node of backup ${last.id}`, restored, this.#transfersIn(last));
  }

  /** Restores the moment of an earlier transfer, when others were in flight too. */
  async #checkEarlier(series: readonly BackupLogs[], backup: BackupLogs): Promise<void> {
    const times = [...(this.#begun.get(backup.id) ?? [])].flatMap(
      ({ version }) => version?.ms ?? [],
    );
    if (times.length === 0) return;
    const namespaces = [namespaceNamed(backup.metadata.namespaces, NAMESPACE)];
    const search = { series, backup, namespaces, dir: ORDER.dir, timeText: String, ...newWork() };
    const wantedMs = pick(times, this.#random);
    const moment = await logsAt({ atMs: wantedMs, ...search }).catch(expected);
    const restored = moment instanceof KvError ? moment : await restore(moment).catch(expected);
    // The logs may lack the history of a moment.
    const isRefused = restored instanceof KvError && restored.code === 'KV_USAGE';
    this.#parts.levels.successes.count('restore with --at', isRefused ? 'refused' : 'succeeded');
    if (isRefused) return;
    const movedMs = moment instanceof KvError ? undefined : moment.atMs;
    const atMs = Math.min(movedMs ?? wantedMs, backup.cutMs ?? Infinity);
    const transfers = this.#transfers.map((one) => asOf(one, atMs));
    this.#judge(`a restore of backup ${backup.id} at ${atMs}`, restored, transfers);
  }

  /** A backup holds the transfers that were acknowledged before it, and the others up to its cut. */
  #transfersIn({ id, cutMs = Infinity }: BackupLogs): readonly Transfer[] {
    const acknowledged = this.#begun.get(id) ?? new Set();
    return this.#transfers.map((one) => (acknowledged.has(one) ? one : asOf(one, cutMs)));
  }

  #judge(what: string, restored: Restored | KvError, transfers: readonly Transfer[]): void {
    const { findings, schedule } = this.#parts;
    if (!(restored instanceof KvError))
      for (const problem of restoreProblems(transfers, restored))
        findings.add('books-differ', `in ${what}, ${problem}`);
    else if (schedule.some(destroysRecords)) findings.excuse('corrupt-record');
    else findings.add('books-differ', `${what} fails: ${restored.message}`);
  }

  #withoutOne(backup: BackupLogs): BackupLogs {
    const lost = pick(backup.logs, this.#random);
    const rest = { ...backup, logs: backup.logs.filter((log) => log !== lost) };
    const namespace = namespaceNamed(backup.metadata.namespaces, NAMESPACE);
    return new BackupOwners(rest).uncoveredShare(namespace) === 0 ? rest : backup;
  }
}

/** Gives a transfer the outcome that it had at a version time. Each that has applied has its version. */
function asOf(transfer: Transfer, atMs: number): Transfer {
  const { version } = transfer;
  const isIn = version !== undefined && version.ms <= atMs;
  return { ...transfer, outcome: isIn ? 'applied' : 'not_applied' };
}

function newWork() {
  const folder = new MemoryWorkFolder(new Map());
  const runner = new TaskRunner(folder, ALONE, () => Promise.resolve());
  return { folder, runner, onProgress: () => undefined };
}

/** Merges the logs as `kv restore` does. @throws KvError KV_BACKUP_DAMAGED, KV_USAGE */
async function restore(moment: Awaited<ReturnType<typeof logsAt>>): Promise<Restored> {
  const namespaces = [namespaceNamed(moment.backup.metadata.namespaces, NAMESPACE)];
  const snapshot = await mergeLogs({ namespaces, pieces: 1, nowMs: 0, ...moment, ...newWork() });
  const { read, ids, whole } = snapshot.namespaces[0]!;
  if (whole.unreadable > 0) throw new KvError('KV_BACKUP_DAMAGED', 'too few copies are intact');
  const counters = new Map<string, number>();
  const appliedIds = new Set<string>();
  await snapshot.eachPiece('books', async (piece) => {
    for await (const { key, values } of read(piece))
      counters.set(utf8Decode(key), Number(utf8Decode((await values())[0]!.value)));
    for await (const bytes of ids(piece)) {
      const restored = decodeRestoredId(bytes);
      assert(restored !== undefined, 'the merge encodes its ids');
      const { receipt } = restored;
      if (hasApplied(receipt)) appliedIds.add(utf8Decode(receipt.id.subarray(1)));
    }
    return 0;
  });
  return { counters, appliedIds };
}
