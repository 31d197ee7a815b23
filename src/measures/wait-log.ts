import type { KvError } from '../core/errors.js';
import { tokenOf } from '../core/ring/token.js';
import type { WaitKind } from '../core/views/slow-views.js';

/** A span of monotonic time. */
export interface Interval {
  readonly startMs: number;
  readonly endMs: number;
}

export interface Wait extends Interval {
  readonly kind: WaitKind;
  readonly node: string;
}

const SLOTS = 4_096;
/** Shorter waits explain no slow request. */
const MIN_MS = 1;

/**
 * Remembers the latest long waits by partition, so that a slow request can be explained after it has
 * ended. Requests thus carry no trace, and those that share a flight, a ballot or a batch find its waits.
 */
export class WaitLog {
  /** The token, start and end of each slot. Flat arrays give the garbage collector nothing to visit. */
  readonly #figures: number[] = [];
  readonly #kinds: WaitKind[] = [];
  readonly #nodes: string[] = [];
  #count = 0;

  /** Call it when the wait ends. */
  note(key: Uint8Array, { kind, node, startMs, endMs }: Wait): void {
    if (endMs - startMs < MIN_MS) return;
    const slot = this.#count++ % SLOTS;
    this.#figures[3 * slot] = tokenOf(key);
    this.#figures[3 * slot + 1] = startMs;
    this.#figures[3 * slot + 2] = endMs;
    this.#kinds[slot] = kind;
    this.#nodes[slot] = node;
  }

  /** Returns a request's critical path: its last wait, the last one before that began, and so on. */
  pathOf(key: Uint8Array, request: Interval): Wait[] {
    const token = tokenOf(key);
    const path: Wait[] = [];
    let untilMs = request.endMs;
    for (let at = this.#count - 1; at >= Math.max(0, this.#count - SLOTS); at--) {
      const slot = at % SLOTS;
      const endMs = this.#figures[3 * slot + 2] ?? 0;
      const isOwn = this.#figures[3 * slot] === token;
      // Only a router's `routing` is noted after its end.
      if (endMs <= request.startMs && (isOwn || this.#kinds[slot] !== 'routing')) break;
      if (!isOwn || endMs > untilMs) continue;
      untilMs = Math.max(request.startMs, this.#figures[3 * slot + 1] ?? 0);
      const kind = this.#kinds[slot] ?? 'other';
      const node = this.#nodes[slot] ?? '';
      path.push({ kind, node, startMs: untilMs, endMs });
    }
    return path;
  }
}

/** Names the replicas whose silence caused an error, or returns an empty text. */
export function silentReplicas({ replicas }: KvError): string {
  return replicas
    .filter(({ state }) => state === 'no answer')
    .map(({ node }) => node)
    .join(' ');
}
