import { murmur3_x86_32 } from '../../stdx/murmur3.js';
import {
  spansPartitions,
  isWrite,
  payloadBytes,
  type ClientRequest,
  type TransactRequest,
} from '../operations.js';
import { hasHashTag, tokenOf, type Token } from '../ring/token.js';
import { FrequentKeys } from './frequent-keys.js';
import { HOT_LIMITS } from './hot-limits.js';
import type { KeyHeat } from './key-heat.js';

/** An operation to count. A transaction counts for its first key, and once in each other partition that it writes. */
export interface CountedOperation {
  readonly request: ClientRequest;
  /** The token of the request's key. */
  readonly token: Token;
  /** Monotonic time. */
  readonly startMs: number;
  /** Another node received the request from its client, and counted it too. */
  readonly isForwarded: boolean;
}

interface CountedKey extends Pick<CountedOperation, 'token' | 'isForwarded'> {
  readonly request: Pick<ClientRequest, 'namespace' | 'key'>;
}

/** A window that has ended. Read the heats' `counts` during the callback: they are reset after it. */
export interface SketchWindow {
  readonly startMs: number;
  /** All operations from clients, on any key. */
  readonly operations: number;
  readonly keys: readonly KeyHeat[];
  readonly tags: readonly KeyHeat[];
}

/**
 * Counts operations by key and by hash tag in windows of one second, in fixed memory. It never
 * overcounts. It misses at most 1/257 of a window's total load, plus 16, of a tag or an untagged
 * key, and twice that of a tagged key. It uses no timer: the first call after a window ends it.
 */
export class HotSketch {
  readonly #keys = new FrequentKeys('key');
  readonly #tags = new FrequentKeys('tag');
  readonly #onWindow: ((window: SketchWindow) => void) | undefined;
  #endMs = -Infinity;
  #operations = 0;

  constructor(onWindow?: (window: SketchWindow) => void) {
    this.#onWindow = onWindow;
  }

  /** Counts an operation. Returns undefined unless its key or hash tag is frequent. */
  count(operation: CountedOperation): KeyHeat | undefined {
    const { request, isForwarded } = operation;
    this.advance(operation.startMs);
    if (!isForwarded) this.#operations++;
    const heat = this.#add(operation, 1 + loadOf(payloadBytes(request)));
    const changes = request.kind === 'transact' ? request.writes.length > 0 : isWrite(request);
    tally(heat, changes, isForwarded);
    if (request.kind === 'transact' && spansPartitions(request))
      this.#countOthers(request, isForwarded);
    return heat;
  }

  #countOthers({ namespace, key: first, writes }: TransactRequest, isForwarded: boolean): void {
    const counted = new Set([tokenOf(first)]);
    for (const { key } of writes) {
      const token = tokenOf(key);
      if (counted.has(token)) continue;
      counted.add(token);
      tally(this.#add({ request: { namespace, key }, token, isForwarded }, 1), true, isForwarded);
    }
  }

  /** Adds the size of the value that a counted read returned. */
  countResult(operation: CountedOperation, valueBytes: number): void {
    if (valueBytes >= HOT_LIMITS.bytesPerCount) this.#add(operation, loadOf(valueBytes));
  }

  /** Ends the running window if it is over. */
  advance(nowMs: number): void {
    if (nowMs < this.#endMs) return;
    const { windowMs } = HOT_LIMITS;
    this.#onWindow?.({
      startMs: this.#endMs - windowMs,
      operations: this.#operations,
      keys: this.#keys.heats(),
      tags: this.#tags.heats(),
    });
    for (const frequent of [this.#keys, this.#tags]) {
      if (nowMs < this.#endMs + windowMs) frequent.endWindow();
      else frequent.clear();
    }
    this.#operations = 0;
    this.#endMs = (Math.floor(nowMs / windowMs) + 1) * windowMs;
  }

  #add({ request, token, isForwarded }: CountedKey, load: number): KeyHeat | undefined {
    if (!hasHashTag(request.key)) {
      const untagged = this.#keys.add(request, token, load);
      untagged?.addLoad(load, isForwarded);
      return untagged;
    }
    // A key is never more frequent than its tag, so the keys of a rare tag need no hash.
    const tag = this.#tags.add(request, token, load);
    if (tag === undefined) return undefined;
    tag.addLoad(load, isForwarded);
    const heat = this.#keys.add(request, murmur3_x86_32(request.key, 0), load);
    if (heat === undefined) return tag.rareKeys;
    heat.tag = tag;
    heat.addLoad(load, isForwarded);
    return heat;
  }
}

function tally(heat: KeyHeat | undefined, changes: boolean, isForwarded: boolean): void {
  for (let one = heat; one !== undefined; one = one.tag) {
    const { counts } = one;
    if (isForwarded) counts.forwardedReads += changes ? 0 : 1;
    else if (changes) counts.writes++;
    else counts.reads++;
  }
}

function loadOf(bytes: number): number {
  return Math.floor(bytes / HOT_LIMITS.bytesPerCount);
}
