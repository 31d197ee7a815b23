import { realTime } from '../../rpc/real-time.js';

const MIB = 1024 * 1024;
/** Traffic between two looks at the heap. */
const LOOK_BYTES = MIB;
/**
 * After a full collection, V8 leaves room for at least 8 MiB or a tenth of the heap. Dead buffers
 * may take this much of it.
 */
const DEAD = { bytes: 2 * MIB, heapShare: 1 / 32 };
/** A scavenge frees little unless this many operations were sent for each that is still open. */
const SENT_PER_OPEN = 3;
/** V8 judges a literal by 100 of its objects or more. A burst ends after a calm second. */
const BURST = { open: 48, calmMs: 1_000 };

/** Loaded on first use, because a short command needs neither. */
const v8 = () => process.getBuiltinModule('node:v8');
const vm = () => process.getBuiltinModule('node:vm');

/**
 * Keeps the client's garbage in V8's young generation, so that it starts no full collection (ADR 0015).
 *
 * - The contents of buffers do not fill the young generation, but count towards the next full
 *   collection. Once they have piled up, the pacer asks for a scavenge, which takes about a millisecond.
 * - If the objects of a literal survive a scavenge, V8 allocates all later ones in the old generation.
 *   The pacer suspends that judgement during a burst, which says nothing about the traffic after it.
 */
export class HeapPacer {
  #unseenBytes = 0;
  /** The least memory outside the heap since the pacer's last scavenge, and the operations since then. */
  #leastBytes = Infinity;
  #sent = 0;
  #open = 0;
  #burst: 'none' | 'busy' | 'calm' = 'none';
  #scavenge: (() => void) | undefined;

  started(): void {
    this.#sent += 1;
    if (++this.#open < BURST.open) return;
    if (this.#burst === 'none') this.#awaitCalm(suspendPretenuring());
    this.#burst = 'busy';
  }

  ended(): void {
    this.#open -= 1;
  }

  /** Reports buffers that will soon be garbage. */
  allocated(bufferBytes: number): void {
    this.#unseenBytes += bufferBytes;
    if (this.#unseenBytes < LOOK_BYTES) return;
    this.#unseenBytes = 0;
    // By then the callers have had their replies.
    realTime.setImmediate(this.#look);
  }

  readonly #look = (): void => {
    const { external_memory: outsideBytes, used_heap_size: heapBytes } = v8().getHeapStatistics();
    this.#leastBytes = Math.min(this.#leastBytes, outsideBytes);
    if (outsideBytes - this.#leastBytes < Math.max(DEAD.bytes, heapBytes * DEAD.heapShare)) return;
    if (this.#sent < this.#open * SENT_PER_OPEN) return;
    this.#sent = 0;
    this.#leastBytes = Infinity;
    (this.#scavenge ??= scavenger())();
  };

  #awaitCalm(resume: () => void): void {
    const check = (): void => {
      if (this.#burst === 'busy' || this.#open >= BURST.open) {
        this.#burst = 'calm';
        this.#awaitCalm(resume);
        return;
      }
      this.#burst = 'none';
      resume();
    };
    realTime.setTimeout(check, BURST.calmMs).unref();
  }
}

/** Sets a V8 flag, and returns how to undo that. The tag shows whether the flag was set already. */
function withFlag(flag: string, opposite: string): () => void {
  const tag = v8().cachedDataVersionTag();
  v8().setFlagsFromString(flag);
  const hasChanged = v8().cachedDataVersionTag() !== tag;
  return () => {
    if (hasChanged) v8().setFlagsFromString(opposite);
  };
}

function suspendPretenuring(): () => void {
  // The flag belongs to the process, and a worker may end before it can undo the change.
  if (!process.getBuiltinModule('node:worker_threads').isMainThread) return () => undefined;
  return withFlag('--no-allocation-site-pretenuring', '--allocation-site-pretenuring');
}

/** V8 offers `gc` only to a context that is made while its flag is set. */
function scavenger(): () => void {
  const undo = withFlag('--expose-gc', '--no-expose-gc');
  const gc = vm().runInNewContext('globalThis.gc') as ((options: object) => void) | undefined;
  undo();
  return () => gc?.({ type: 'minor' });
}
