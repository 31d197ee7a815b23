import { STORE_LIMITS } from '../../core/store-limits.js';
import type { Clock, Timer } from '../../env/clock.js';
import type { Logger } from '../../env/log.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import { within } from '../../env/within.js';
import { fullDiskAdvice } from '../../host/full-disk.js';
import { asError } from '../../stdx/as-error.js';
import { countOf } from '../../stdx/wording.js';
import type { AuditFiles } from './audit-files.js';
import { formatLine, type DatedFact } from './audit-line.js';

/** Records kept in memory while the disk is slow or full. Later ones are dropped and counted. */
export const QUEUED_MAX = 20_000;
const BATCH_MAX = 4_000;
/** How long a record waits for others to share its write. */
const GATHER_MS = 50;
const RETRY_MS = 1_000;
/** The longest that a stalled disk delays a response or a shutdown. */
const FLUSH_MS = 1_000;
/** How long the alert outlasts the last dropped record, so that an operator can see it. */
const DROP_ALERT_MS = 10 * 60_000;

export interface AuditWriterParts {
  readonly clock: Clock;
  readonly log: Logger;
  readonly metrics: Metrics;
  readonly name: string;
  readonly files: AuditFiles;
}

/** Writes records in order and in batches. A failing disk never fails or blocks the caller. */
export class AuditWriter {
  readonly #parts: AuditWriterParts;
  readonly #written: Counter;
  readonly #dropped: Counter;
  readonly #queue: DatedFact[] = [];
  /** The node's name, while the writer may use the data directory. */
  #node: string | undefined;
  #timer: Timer | undefined;
  #writing: Promise<void> | undefined;
  #failure: string | undefined;
  /** Dropped records that the log does not mention yet. */
  #gap = 0;
  #recentDrops = { count: 0, untilMs: 0 };

  constructor(parts: AuditWriterParts) {
    this.#parts = parts;
    const labels = { log: parts.name };
    this.#written = parts.metrics.counter({
      name: 'kv_audit_records_total',
      help: 'Audit records written.',
      labels,
    });
    this.#dropped = parts.metrics.counter({
      name: 'kv_audit_dropped_total',
      help: 'Audit records dropped because the disk was full or slow.',
      labels,
    });
    parts.metrics.gaugeFrom(
      { name: 'kv_audit_queued_records', help: 'Audit records waiting to be written.', labels },
      () => this.#queue.length,
    );
  }

  /** Begins to write. Call it once the node holds the lock on its directory. */
  start(node: string): void {
    this.#node = node;
    this.#schedule(0);
  }

  add(record: DatedFact): void {
    if (this.#queue.length < QUEUED_MAX) {
      this.#queue.push(record);
      this.#schedule(GATHER_MS);
      return;
    }
    this.#gap += 1;
    this.#dropped.inc();
    const untilMs = this.#parts.clock.monotonicMs() + DROP_ALERT_MS;
    this.#recentDrops = { count: this.#droppedRecently() + 1, untilMs };
  }

  /** Resolves once the queue is written, or the disk has failed or stalled. */
  async flush(): Promise<void> {
    await within(this.#parts.clock, FLUSH_MS, this.#write());
  }

  /** Says what is wrong, worded to follow the node's name. */
  problem(): string | undefined {
    const count = this.#droppedRecently();
    const dropped = `dropped ${countOf(count, 'audit record')}`;
    if (this.#failure === undefined)
      return count === 0 ? undefined : `recently ${dropped}: its disk was full or too slow`;
    const held = `holds ${countOf(this.#queue.length, 'record')} in memory`;
    return `cannot write its audit log (${this.#failure}): it ${held}${count === 0 ? '' : ` and ${dropped}`}`;
  }

  async close(): Promise<void> {
    await this.flush();
    this.#node = undefined;
    this.#timer?.cancel();
    const lost = this.#queue.length + this.#gap;
    if (lost > 0) this.#parts.log.error(`stopping with ${countOf(lost, 'audit record')} unwritten`);
  }

  #droppedRecently(): number {
    const { count, untilMs } = this.#recentDrops;
    return this.#parts.clock.monotonicMs() < untilMs ? count : 0;
  }

  #schedule(delayMs: number): void {
    if (this.#node === undefined || this.#queue.length === 0) return;
    this.#timer ??= this.#parts.clock.after(delayMs, () => {
      this.#timer = undefined;
      if (this.#writing === undefined) void this.#write();
      else this.#schedule(GATHER_MS);
    });
  }

  /** Writes all that is queued now. Callers that arrive during a write share the next one. */
  async #write(): Promise<void> {
    await this.#writing;
    this.#writing ??= this.#writeQueued().finally(() => {
      this.#writing = undefined;
    });
    await this.#writing;
  }

  async #writeQueued(): Promise<void> {
    const { clock, files, log } = this.#parts;
    try {
      for (let left = this.#queue.length; left > 0 && this.#node !== undefined;) {
        const node = this.#node;
        const batch = this.#queue.slice(0, BATCH_MAX);
        const late = clock.after(STORE_LIMITS.diskStallMs, () => this.#fail('the disk hangs'));
        await files
          .append(batch.map((record) => formatLine(record, node)).join(''))
          .finally(() => late.cancel());
        this.#queue.splice(0, batch.length);
        this.#written.inc(batch.length);
        left = this.#noteGap() ? this.#queue.length : left - batch.length;
        if (this.#failure !== undefined) log.info('the audit log is being written again');
        this.#failure = undefined;
      }
    } catch (error) {
      this.#fail(fullDiskAdvice(error) === undefined ? asError(error).message : 'the disk is full');
      this.#schedule(RETRY_MS);
    }
  }

  #fail(why: string): void {
    if (this.#failure === undefined) this.#parts.log.error(`cannot write the audit log: ${why}`);
    this.#failure = why;
  }

  /** Queues a record in the place of the dropped ones, if there are any. */
  #noteGap(): boolean {
    const last = this.#queue.at(-1);
    if (this.#gap === 0 || last === undefined) return false;
    const fact = { action: 'audit.dropped', outcome: 'failed', count: this.#gap };
    this.#queue.push({ atMs: last.atMs, epoch: last.epoch, fact });
    this.#gap = 0;
    return true;
  }
}
