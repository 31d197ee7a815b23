import { LIMITS } from '../../core/limits.js';
import type { ClientRequest } from '../../core/operations.js';
import { isLarge } from '../policies/hedge-policy.js';

/** A reply is late after this many times the median. */
const LATE_FACTOR = 4;
/** The fraction by which one sample moves a settled median. */
const STEP = 1 / 32;
/** A median of zero could never grow by a fraction. */
const MEDIAN_MIN_MS = 0.1;
/** Pairs of namespace and level that a client tracks. Beyond that it starts again. */
const GROUPS_MAX = 4_096;

/** The usual reply time of one kind of operation. */
export class ReplyTime {
  #medianMs = 0;
  #samples = 0;
  #elsewhere: ReplyTime | undefined;
  /** No shorter silence calls for a hedge, even if another attempt has found the node stalled. */
  readonly minMs: number;

  constructor(minMs = 0) {
    this.minMs = minMs;
  }

  /** Infinity until there is a sample. */
  get medianMs(): number {
    return this.#samples === 0 ? Infinity : this.#medianMs;
  }

  /** For a client with a rack: the same, but only of the nodes in other racks. */
  get elsewhere(): ReplyTime {
    return (this.#elsewhere ??= new ReplyTime());
  }

  /** How long a node may stay silent before an operation of this kind is late. */
  get lateMs(): number {
    if (this.#samples === 0) return Math.max(this.minMs, LIMITS.stallUnmeasuredMs);
    return Math.min(
      LIMITS.requestMs,
      Math.max(this.minMs, LIMITS.stallMinMs, LATE_FACTOR * this.#medianMs),
    );
  }

  /** After this long, a direct read asks a spare replica, even if the node is not silent. */
  get slowMs(): number {
    if (this.#samples === 0) return LIMITS.silentReplicaMs;
    return Math.max(LIMITS.lateReplicaMinMs, LIMITS.lateReplicaFactor * this.#medianMs);
  }

  /**
   * Moves the estimate one step towards the sample, however far away that is, so that outliers
   * cannot raise the threshold that detects them. The first steps are large, because the first
   * sample includes a dial.
   */
  add(tookMs: number): void {
    this.#samples += 1;
    const factor = 1 + Math.max(STEP, 2 / this.#samples);
    const medianMs = this.#samples === 1 ? tookMs : this.#medianMs;
    const nearMs = Math.min(medianMs * factor, Math.max(medianMs / factor, tookMs));
    this.#medianMs = Math.max(MEDIAN_MIN_MS, nearMs);
  }
}

type ByKind = Readonly<Record<ClientRequest['kind'] | 'large' | 'turn', ReplyTime>>;

/** Reply times by namespace, level and kind of operation, across all nodes. */
export class UsualReplyTimes {
  readonly #byNamespace = new Map<string, Map<string, ByKind>>();
  #groups = 0;

  of(request: ClientRequest): ReplyTime {
    const byKind =
      this.#byNamespace.get(request.namespace)?.get(request.level) ?? this.#add(request);
    if (request.kind === 'snapshot' && request.turn !== undefined) return byKind.turn;
    return isLarge(request) ? byKind.large : byKind[request.kind];
  }

  #add({ namespace, level }: ClientRequest): ByKind {
    if (this.#groups++ % GROUPS_MAX === 0) this.#byNamespace.clear();
    const byLevel = this.#byNamespace.get(namespace) ?? new Map<string, ByKind>();
    const byKind = {
      get: new ReplyTime(),
      exists: new ReplyTime(),
      put: new ReplyTime(),
      delete: new ReplyTime(),
      transact: new ReplyTime(),
      snapshot: new ReplyTime(),
      large: new ReplyTime(),
      // It waits in a line, for any length of time.
      turn: new ReplyTime(2 * LIMITS.busyFrameMs),
    };
    this.#byNamespace.set(namespace, byLevel.set(level, byKind));
    return byKind;
  }
}
