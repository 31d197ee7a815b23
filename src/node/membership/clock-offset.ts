import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type { TimesAhead } from '../../core/messages.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { Clock } from '../../env/clock.js';

/** Age after which a sample can be replaced by one with a much longer round trip. */
const SAMPLE_KEPT_MS = 30_000;
/** A larger change in a peer's offset is a step of its clock: no drift adds up to this so soon. */
const STEP_MS = 500;

/** A reading of a peer's wall clock, taken between two readings of the local monotonic clock. */
export interface ClockReading {
  readonly peerWallMs: number;
  readonly ahead?: TimesAhead | undefined;
  readonly sentMonoMs: number;
  readonly receivedMonoMs: number;
}

/** Simultaneous readings of both local clocks. */
export interface OwnClocks {
  readonly wallMs: number;
  readonly monoMs: number;
}

/**
 * The version and expiry times that are ahead of the wall clock, as after clocks were set back.
 * Every clock reading carries these times, so a node that has compared its clock knows them too.
 */
interface SharedLead {
  ahead(): TimesAhead | undefined;
  follow(ahead: TimesAhead): void;
}

interface Sample {
  /**
   * The peer's wall clock minus the local monotonic clock, so a step of the local wall clock shows
   * immediately.
   */
  readonly differenceMs: number;
  readonly roundTripMs: number;
  readonly atMonoMs: number;
}

/**
 * Estimates each peer's clock offset from recent readings with short round trips. Every request
 * needs the median, so its cost does not depend on the number of peers.
 *
 * A witness is an independent clock, normally another machine (see `witnessesOf`). Each counts once
 * in the median, with its latest reading. Otherwise the nodes of one machine would confirm its
 * wrong clock.
 */
export class ClockOffsets {
  readonly lead: SharedLead | undefined;
  readonly witnessOf: (nodeId: NodeId) => string | undefined;
  readonly #samples = new Map<NodeId, Sample>();
  /**
   * The latest difference of each recently heard witness, oldest first. Only these count towards
   * the median. In a large cluster the other samples are minutes old, and would hide a step of all
   * clocks for that long.
   */
  readonly #latest = new Map<string, number>();
  /** Those differences in ascending order, computed lazily. */
  #sorted: readonly number[] | undefined;
  /** The last result of `currentOffset`, and the wall time for which it holds. */
  #recent: { readonly wallMs: number; readonly offsetMs: number | undefined } | undefined;

  constructor(lead?: SharedLead, witnessOf: ClockOffsets['witnessOf'] = (nodeId) => nodeId) {
    this.witnessOf = witnessOf;
    this.lead = lead;
  }

  note(nodeId: NodeId, reading: ClockReading): void {
    if (reading.ahead !== undefined) this.lead?.follow(reading.ahead);
    const roundTripMs = reading.receivedMonoMs - reading.sentMonoMs;
    const old = this.#samples.get(nodeId);
    const oldKept = old !== undefined && reading.receivedMonoMs - old.atMonoMs < SAMPLE_KEPT_MS;
    // Assume that the peer read its clock halfway through the round trip.
    const differenceMs = reading.peerWallMs - (reading.sentMonoMs + roundTripMs / 2);
    // The error is at most half the round trip, so a much larger change is a step of the peer's
    // clock. Round trips within a factor of two count as equally good.
    const isSteady = oldKept && Math.abs(differenceMs - old.differenceMs) <= roundTripMs + STEP_MS;
    if (isSteady && roundTripMs > 2 * old.roundTripMs + 1) return;
    this.#samples.set(nodeId, { differenceMs, roundTripMs, atMonoMs: reading.receivedMonoMs });
    this.#count(nodeId, differenceMs);
  }

  /**
   * Drops the samples of all other nodes. Call it when the members, and so the witnesses, change.
   */
  keepOnly(nodeIds: ReadonlySet<NodeId>): void {
    this.#latest.clear();
    this.#sorted = this.#recent = undefined;
    for (const [id, sample] of [...this.#samples].sort(([, a], [, b]) => a.atMonoMs - b.atMonoMs))
      if (nodeIds.has(id)) this.#count(id, sample.differenceMs);
      else this.#samples.delete(id);
  }

  /** Whether the clock of a peer has been read. */
  knows(nodeId: NodeId): boolean {
    return this.#samples.has(nodeId);
  }

  knowsAny(): boolean {
    return this.#samples.size > 0;
  }

  /** Returns a peer's offset from the local clock in ms, positive if the peer is ahead. */
  offsetOf(nodeId: NodeId, own: OwnClocks): number | undefined {
    const sample = this.#samples.get(nodeId);
    return sample === undefined ? undefined : sample.differenceMs + own.monoMs - own.wallMs;
  }

  /**
   * Returns the local clock's offset from the median of all clocks, including itself. Positive
   * means ahead. Undefined without a witness.
   */
  ownOffset(own: OwnClocks): number | undefined {
    if (this.#latest.size === 0) return undefined;
    const ownMs = own.wallMs - own.monoMs;
    const [lowMs, highMs] = middlesWith(ownMs, this.#differences());
    return -((lowMs + highMs) / 2 - ownMs);
  }

  /** Like `ownOffset`, but computed once per millisecond, because each request needs it often. */
  currentOffset(clock: Pick<Clock, 'wallMs' | 'monotonicMs'>): number | undefined {
    const wallMs = clock.wallMs();
    if (this.#recent?.wallMs !== wallMs)
      this.#recent = { wallMs, offsetMs: this.ownOffset({ wallMs, monoMs: clock.monotonicMs() }) };
    return this.#recent.offsetMs;
  }

  /**
   * Returns the median time of all clocks, including the local one, or undefined without a witness. For
   * an even count it returns the earlier middle value, not the mean, because following a fast clock
   * cannot be undone.
   */
  commonWallMs(own: OwnClocks): number | undefined {
    if (this.#latest.size === 0) return undefined;
    const [lowMs] = middlesWith(own.wallMs - own.monoMs, this.#differences());
    return Math.floor(lowMs + own.monoMs);
  }

  #count(nodeId: NodeId, differenceMs: number): void {
    const witness = this.witnessOf(nodeId);
    if (witness === undefined) return;
    this.#latest.delete(witness);
    this.#latest.set(witness, differenceMs);
    const [oldest = witness] = this.#latest.keys();
    if (this.#latest.size > GOSSIP_LIMITS.clockPeers) this.#latest.delete(oldest);
    this.#sorted = this.#recent = undefined;
  }

  #differences(): readonly number[] {
    this.#sorted ??= [...this.#latest.values()].sort((a, b) => a - b);
    return this.#sorted;
  }
}

/**
 * Returns the two middle values of `sorted` with `value` inserted. They are equal if the total
 * count is odd.
 */
function middlesWith(value: number, sorted: readonly number[]): readonly [number, number] {
  const half = sorted.length >> 1;
  const isEven = sorted.length % 2 === 0;
  const below = sorted[half - 1] ?? Number.NEGATIVE_INFINITY;
  const above = sorted[isEven ? half : half + 1] ?? Number.POSITIVE_INFINITY;
  // Outside these bounds, only the side on which `value` lies affects the result.
  const inner = Math.min(Math.max(value, below), above);
  if (isEven) return [inner, inner];
  const middle = sorted[half]!;
  return inner < middle ? [inner, middle] : [middle, inner];
}
