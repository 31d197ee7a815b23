import { KvError } from '../../core/errors.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import type { EventSink } from '../../core/views/event-views.js';
import type {
  StorageJobKind,
  StorageJobRequest,
  StorageJobView,
} from '../../core/views/storage-views.js';
import type { NodeEnv } from '../../env/env.js';
import type { Counter } from '../../env/metrics.js';
import type { TaskGroup } from '../../env/task-group.js';
import { hex32 } from '../../stdx/bytes.js';
import { countOf } from '../../stdx/wording.js';
import type { KeyCounts } from '../key-counts.js';
import type { StoreEngine } from '../store.js';
import { compact, flush } from './compaction.js';
import { NO_JOB, StorageJob, type JobProgress } from './storage-job.js';
import { verify, type VerifiedTree } from './verification.js';

export interface StorageJobsParts {
  readonly env: Pick<NodeEnv, 'clock' | 'background' | 'metrics'>;
  readonly tasks: TaskGroup;
  readonly node: string;
  readonly engine: StoreEngine;
  readonly counts?: Pick<KeyCounts, 'of'>;
  readonly hashTree: VerifiedTree;
  readonly events: EventSink;
  /** Returns the ids of the current namespaces. */
  readonly namespaces: () => readonly number[];
}

const KINDS: readonly StorageJobKind[] = ['flush', 'compact', 'verify'];

/**
 * Runs the maintenance jobs that an operator requests, one of each kind at a time, and keeps the
 * last result of each kind.
 */
export class StorageJobs {
  readonly #parts: StorageJobsParts;
  readonly #jobs = new Map<StorageJobKind, StorageJob>();
  readonly #compactedBytes: Counter;
  readonly #differing: Counter;
  /** When the verification was last polled. */
  #polledMs = 0;

  constructor(parts: StorageJobsParts) {
    const { metrics } = parts.env;
    this.#parts = parts;
    this.#compactedBytes = metrics.counter({
      name: 'kv_store_compacted_bytes_total',
      help: 'Table bytes rewritten by manual compactions.',
    });
    this.#differing = metrics.counter({
      name: 'kv_store_verify_differing_slots_total',
      help: 'Slots whose hash did not match their records in a manual verification.',
    });
    parts.tasks.onStop(() => this.#jobs.forEach((job) => job.stop()));
    for (const kind of KINDS)
      metrics.gaugeFrom(RUNNING_GAUGES[kind], () =>
        Number(this.#jobs.get(kind)?.isRunning ?? false),
      );
  }

  /**
   * Starts, stops or polls a job. Starting a job that is already running only polls it.
   * @throws KvError KV_NOT_READY when a job of that kind is running on another range
   */
  handle(request: StorageJobRequest): StorageJobView {
    const { kind, action } = request;
    const running = this.#jobs.get(kind);
    // Check this first, because a rejected request must not renew the running job's lease.
    if (action === 'start' && running?.isRunning === true) refuseOther(running.view(), request);
    if (kind === 'verify') this.#polledMs = this.#parts.env.clock.monotonicMs();
    if (action === 'start' && running?.isRunning !== true) this.#start(request);
    if (action === 'stop') running?.stop();
    return this.#jobs.get(kind)?.view() ?? { ...NO_JOB, node: this.#parts.node, kind };
  }

  /** Returns the latest job of each kind since startup. */
  list(): readonly StorageJobView[] {
    return KINDS.flatMap((kind) => this.#jobs.get(kind)?.view() ?? []);
  }

  #start({ kind, range }: StorageJobRequest): void {
    const { env, node, tasks } = this.#parts;
    const job = new StorageJob({ node, kind, range }, env.clock, (progress) =>
      this.#work({ kind, range }, progress),
    );
    this.#jobs.set(kind, job);
    this.#emitEvent('info', `${LABELS[kind]} of the store has started`);
    tasks.spawn(LABELS[kind], () => job.ended.then(() => this.#count(job.view())));
  }

  async #work(
    { kind, range }: Pick<StorageJobRequest, 'kind' | 'range'>,
    progress: JobProgress,
  ): Promise<void> {
    const { engine, counts, env, hashTree } = this.#parts;
    const { clock } = env;
    const scope = { namespaces: this.#parts.namespaces(), range };
    if (kind === 'flush') await flush(engine, progress);
    else if (kind === 'compact') await compact({ engine, ...env }, scope, progress);
    else {
      const checkpoint = (): void => {
        if (clock.monotonicMs() - this.#polledMs < STORE_LIMITS.verifyLeaseMs) return;
        throw new KvError('KV_NOT_READY', 'no client is waiting for the result');
      };
      await verify({ engine, counts, hashTree, checkpoint }, scope, progress);
    }
  }

  #count({ kind, state, reason, doneBytes, verdict }: StorageJobView): void {
    if (kind === 'compact') this.#compactedBytes.inc(doneBytes);
    this.#differing.inc(verdict?.differing ?? 0);
    const differs = (verdict?.differing ?? 0) > 0;
    const found = differs
      ? `: hashes do not match the records in ${countOf(verdict?.differing ?? 0, 'slot')}`
      : '';
    const ended = state === 'failed' ? `failed: ${reason}` : `is ${state}`;
    const severity = differs ? 'bad' : state === 'failed' ? 'warn' : 'info';
    this.#emitEvent(severity, `${LABELS[kind]} of the store ${ended}${found}`);
  }

  #emitEvent(severity: 'info' | 'warn' | 'bad', message: string): void {
    this.#parts.events.emit({ kind: 'store', severity, message });
  }
}

/**
 * Rejects a request for a different range, because the caller would mistake the running job's
 * result for its own.
 * @throws KvError KV_NOT_READY
 */
function refuseOther(
  { node, kind, range: at }: StorageJobView,
  { range }: Pick<StorageJobRequest, 'range'>,
): void {
  if (at?.start === range?.start && at?.end === range?.end) return;
  const what = at === undefined ? 'all records' : `0x${hex32(at.start)}..0x${hex32(at.end)}`;
  const next = {
    flush: 'retry when it finishes',
    compact: 'retry when it finishes, or stop it first',
    verify: 'retry when it finishes; it stops within a minute if no client is waiting for it',
  }[kind];
  throw new KvError('KV_NOT_READY', `${LABELS[kind]} of ${what} is running on ${node}: ${next}`);
}

const RUNNING_GAUGES = {
  flush: {
    name: 'kv_store_flush_running',
    help: '1 while a flush requested by an operator is running.',
  },
  compact: {
    name: 'kv_store_compact_running',
    help: '1 while a compaction requested by an operator is running.',
  },
  verify: {
    name: 'kv_store_verify_running',
    help: '1 while a verification requested by an operator is running.',
  },
};

const LABELS: Readonly<Record<StorageJobKind, string>> = {
  flush: 'a flush',
  compact: 'a compaction',
  verify: 'a verification',
};
