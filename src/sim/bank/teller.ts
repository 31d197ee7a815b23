import { expected, KvError } from '../../core/errors.js';
import { assert } from '../../stdx/assert.js';
import { needsOf, type CallKeys, type EndedOperation } from '../data-centres/ended-operation.js';
import type { ModeClient, ModeParts } from '../run/mode-workload.js';
import { NAMESPACE } from '../serial/serial-calls.js';
import type { TimedReading } from './commit-order.js';
import type { Paid, Payment } from './payments.js';
import { Reading } from './reading.js';
import type { Terms, Transfer } from './transfer.js';

/** A call, and the keys by which its failure is judged. */
interface Call extends CallKeys {
  readonly kind: string;
  readonly opening?: EndedOperation['opening'];
}

/** One call that makes a transfer. */
interface Order {
  readonly transfer: Transfer;
  readonly payment: Payment;
  /** Another transfer with the same id, or this one if a second call makes it. */
  readonly twin?: Transfer;
}

/** Makes the bank's calls, and records them for the checkers. */
export class Teller {
  readonly transfers: Transfer[] = [];
  readonly readings: TimedReading[] = [];
  readonly counts = { total: 0, acknowledged: 0, failed: 0, unknown: 0 };
  readonly #parts: ModeParts;
  readonly #lastOf = new Map<ModeClient, Transfer>();

  constructor(parts: ModeParts) {
    this.#parts = parts;
  }

  /** Enters a transfer in the books, with a marker in the partition of `tag`. */
  open(tag: string, terms: Terms): Transfer {
    const { clocks } = this.#parts.world;
    const marker = `{${tag}}:${this.transfers.length}`;
    const writes = terms.writes.map((one) =>
      one.kind === 'append' ? { ...one, value: marker } : one,
    );
    const transfer: Transfer = {
      ...terms,
      writes: [...writes, { kind: 'add', key: marker, amount: 1 }],
      marker,
      startMs: this.#nowMs(),
      outcome: 'unknown',
      lowestWallMs: clocks.lowestMs(),
    };
    if (writes.some((one) => 'ttlMs' in one)) clocks.follow(transfer);
    this.transfers.push(transfer);
    return transfer;
  }

  async pay(caller: ModeClient, { transfer, payment, twin }: Order): Promise<Paid | KvError> {
    const keysOf = (list: Terms['tests' | 'writes']) => list.map(({ key }) => key);
    const { tests, writes, id } = transfer;
    const earlier = twin && keysOf(twin.writes);
    const kind = `transfer by ${payment.kind}`;
    const call = { kind, reads: keysOf(tests), writes: keysOf(writes), id, earlier };
    if (twin === undefined) transfer.after = this.#lastOf.get(caller);
    const end = await this.call(caller, call, () => payment.pay(caller.client, transfer));
    transfer.highestWallMs = this.#parts.world.clocks.highest().expiryMs;
    if (end instanceof Reading) this.note(`refusal of ${transfer.marker}`, end, transfer);
    if (twin === undefined) transfer.outcome = outcomeOf([end]);
    if (end !== 'applied') return end;
    transfer.appliedMs ??= this.#nowMs();
    this.#lastOf.set(caller, transfer);
    return end;
  }

  /** Makes a call that reads one moment. */
  async read(caller: ModeClient, call: Call, run: () => Promise<Reading>): Promise<void> {
    const startMs = this.#nowMs();
    await this.call(caller, call, async () => this.note(call.kind, await run(), { startMs }));
  }

  /** Call it when the moment of a reading has passed. A snapshot's reading may still grow. */
  note(
    kind: string,
    reading: Reading,
    { startMs, cutMs }: Pick<TimedReading, 'startMs' | 'cutMs'>,
  ): void {
    const highestWallMs = this.#parts.world.clocks.highest().expiryMs;
    this.readings.push({ kind, reading, startMs, endMs: this.#nowMs(), cutMs, highestWallMs });
  }

  /** Makes a call of the library, and has it judged by the keys that it uses. */
  async call<T>({ name }: ModeClient, call: Call, run: () => Promise<T>): Promise<T | KvError> {
    const { kind, opening, ...keys } = call;
    const startMs = this.#nowMs();
    const end = await run().catch(expected);
    const error = end instanceof KvError ? end : undefined;
    assert(error?.code !== 'KV_USAGE', `a ${kind} is valid: ${error?.message}`);
    const key = keys.writes?.at(-1) ?? keys.reads?.[0] ?? '';
    const about = { client: name, kind, key, level: 'serial', startMs, namespace: NAMESPACE };
    const isRefused = keys.writes !== undefined && end instanceof Reading;
    this.#parts.levels.ended({
      result: error ?? [],
      isRefused,
      opening,
      ...about,
      ...needsOf(keys),
    });
    this.#count(name, error);
    return end;
  }

  /** Makes a call whose failures only `never-succeeds` judges. Returns whether it has succeeded. */
  async attempt(kind: string, run: (startMs: number) => Promise<unknown>): Promise<boolean> {
    const error = await run(this.#nowMs()).then(() => undefined, expected);
    this.#parts.levels.successes.count(kind, error === undefined ? 'succeeded' : 'failed');
    this.#count(kind, error);
    return error === undefined;
  }

  #count(caller: string, error: KvError | undefined): void {
    this.counts.total += 1;
    if (error === undefined) this.counts.acknowledged += 1;
    else this.counts[error.outcome === 'unknown' ? 'unknown' : 'failed'] += 1;
    this.#parts.world.cluster.scheduler.trace.text(`${caller} ${error?.code ?? 'ok'}`);
  }

  #nowMs(): number {
    return this.#parts.world.cluster.scheduler.nowMs();
  }
}

/** What the calls of one transfer say of it together. */
export function outcomeOf(ends: readonly (Paid | KvError)[]): Transfer['outcome'] {
  if (ends.includes('applied') || ends.includes('repeated')) return 'applied';
  const isOpen = ends.some((end) => end instanceof KvError && end.outcome === 'unknown');
  return isOpen ? 'unknown' : 'not_applied';
}
