import { KvError } from '../../core/errors.js';
import type { ClientResult, SnapshotRequest, TransactRequest } from '../../core/operations.js';
import { quoteBytes } from '../../core/quote-bytes.js';
import type { Clock } from '../../env/clock.js';
import { byteText } from '../../stdx/byte-text.js';
import type { OperationCall } from './operation-context.js';
import type { RetryLoop } from './retry-loop.js';

type Result = ClientResult | KvError;

/** The time between two refusals of surplus calls. */
const REFUSAL_GAP_MS = 5;

/** Keeps the transactions of one client from loading the nodes with work that must fail. */
export class TurnWaiters {
  readonly #clock: Clock;
  readonly #retryLoop: RetryLoop;
  readonly #send: (call: OperationCall) => Promise<Result>;
  /** The number of this client's calls that wait for a turn on each key, or are committing a write of it. */
  readonly #waiting = new Map<string, number>();
  #nextRefusalMs = 0;

  constructor(clock: Clock, retryLoop: RetryLoop, send: (call: OperationCall) => Promise<Result>) {
    this.#clock = clock;
    this.#retryLoop = retryLoop;
    this.#send = send;
  }

  send(call: OperationCall): Promise<Result> | KvError {
    const { request } = call;
    if (request.kind === 'snapshot' && request.turn !== undefined) return this.#wait(call, request);
    if (request.kind !== 'transact' || request.isOptimistic !== true) return this.#send(call);
    const written = request.writes.filter(({ kind }) => kind !== 'append').map(({ key }) => key);
    return this.#conflictOf(request) ?? this.#sendFor(call, written);
  }

  /** A commit without a turn would stand behind the calls that are about to change its keys. */
  #conflictOf({ namespace, conditions, writes, turn }: TransactRequest): KvError | undefined {
    if (turn !== undefined || writes.length === 0) return undefined;
    const index = conditions.findIndex(({ key }) => this.#waiting.has(nameOf(namespace, key)));
    const read = conditions[index];
    if (read === undefined) return undefined;
    const { key } = read;
    const version = read.kind === 'version' ? read.version : undefined;
    return new KvError(
      'KV_CONDITION_FAILED',
      `other transactions are about to write ${quoteBytes(key)}`,
      {
        condition: { index, key, found: version !== undefined, value: undefined, version },
      },
    );
  }

  async #wait(call: OperationCall, { keys, turn }: SnapshotRequest): Promise<Result> {
    const deadlineMs = this.#clock.monotonicMs() + call.timeoutMs;
    const result = await this.#sendFor(call, keys.slice(0, turn?.reserved));
    if (!(result instanceof KvError) || result.reason !== 'surplus') return result;
    // Programs call again at once. Thousands that did so in a loop would leave the nodes no time for the line.
    const nowMs = this.#clock.monotonicMs();
    const atMs = Math.min(deadlineMs, Math.max(nowMs, this.#nextRefusalMs));
    this.#nextRefusalMs = Math.max(this.#nextRefusalMs, atMs + REFUSAL_GAP_MS);
    await this.#retryLoop.pause(atMs - nowMs, call.signal);
    return result;
  }

  async #sendFor(call: OperationCall, keys: readonly Uint8Array[]): Promise<Result> {
    const names = keys.map((key) => nameOf(call.request.namespace, key));
    this.#count(names, 1);
    const result = await this.#send(call);
    this.#count(names, -1);
    return result;
  }

  #count(names: readonly string[], change: number): void {
    for (const name of names) {
      const count = (this.#waiting.get(name) ?? 0) + change;
      if (count === 0) this.#waiting.delete(name);
      else this.#waiting.set(name, count);
    }
  }
}

function nameOf(namespace: string, key: Uint8Array): string {
  return `${namespace} ${byteText(key)}`;
}
