import { assert } from '../../stdx/assert.js';
import { KvError } from '../errors.js';
import { compareStamps, type Stamp, type Version } from './version.js';

/** The largest counter within one millisecond. The next timestamp carries into the milliseconds. */
export const LOGICAL_MAX = 0xffff;
const MS_END = 0x1_0000_0000_0000;

/**
 * A hybrid logical clock (Kulkarni et al., "Logical Physical Clocks", 2014). Each issued timestamp
 * is at least the wall time, and above every timestamp issued, observed or read before, even if the
 * wall clock jumps.
 *
 * Differences from the paper: the logical part is limited to 16 bits and carries into the
 * milliseconds. Sending is separate from receiving: `observe` advances the clock only to the
 * observed value, and the next `issue` moves past it.
 */
export class Hlc {
  #last: Stamp;

  /** All issued timestamps will exceed `above`, the durable ceiling from before the restart. */
  constructor(above: Stamp) {
    this.#last = above;
  }

  /** Returns the timestamp that `issue` would return at this wall time. */
  peek(wallMs: number): Stamp {
    if (wallMs > this.#last.ms) return { ms: wallMs, logical: 0 };
    if (this.#last.logical < LOGICAL_MAX)
      return { ms: this.#last.ms, logical: this.#last.logical + 1 };
    return { ms: this.#last.ms + 1, logical: 0 };
  }

  /**
   * Whether the next timestamp is below the ceiling, so that the clock restarts above it after a
   * crash.
   */
  canIssue(wallMs: number, ceilingMs: number): boolean {
    return this.peek(wallMs).ms < ceilingMs;
  }

  /** Issues a timestamp above everything issued, observed or read so far. */
  issue(wallMs: number): Stamp {
    const next = this.peek(wallMs);
    assert(next.ms < MS_END, 'the clock passed 48 bits of milliseconds');
    assert(compareStamps(next, this.#last) > 0, 'a timestamp is above all earlier ones');
    this.#last = next;
    return next;
  }

  /** Merges a remote timestamp, so that later ones are above it. */
  observe(stamp: Stamp): void {
    if (compareStamps(stamp, this.#last) > 0) this.#last = { ms: stamp.ms, logical: stamp.logical };
  }

  /**
   * Returns the current time. It is not unique, but is never behind a timestamp already read,
   * issued or observed.
   */
  read(wallMs: number): Stamp {
    if (wallMs > this.#last.ms) this.#last = { ms: wallMs, logical: 0 };
    return this.#last;
  }
}

/** Returns the highest possible version in a millisecond. */
export function highestOf(ms: number): Version {
  return { ms, logical: LOGICAL_MAX, writerHi: 0xffff_ffff, writerLo: 0xffff_ffff };
}

/**
 * What a version is for. In `lww`, its `time` decides which write wins. Ballots, dots and request
 * ids need only an `order`.
 */
export type VersionUse = 'time' | 'order';

/** Builds the refusal of a node that has not read the clock of another machine since its start. */
export function unconfirmedClock(what: string): KvError {
  return new KvError(
    'KV_NOT_READY',
    `${what}: this node's clock has not been compared with its peers yet; start the other nodes, ` +
      'or if several run on this machine and its clock is right, restart them with --trust clock',
    { hints: ['kv status'] },
  );
}

/** The node's hybrid logical clock, with its durable ceiling (store/hlc-service.ts). */
export interface HlcService {
  /**
   * Returns the timestamp that replies carry. It is not unique, and never behind an observed
   * timestamp.
   */
  read(): Stamp;
  /**
   * Returns this node's best estimate of the time in ms, even when `read` is held back by the
   * ceiling or because no peer clock is known yet. Use it only for local decisions. Never send it
   * to peers or merge it.
   */
  ownMs(): number;
  /**
   * Like `ownMs`, but never goes back once the node has compared its clock with a peer's. Judge the
   * age of a version by this time.
   */
  versionMs(): number;
  /** How far `versionMs` is ahead of `ownMs` after the clocks went back; 0 if that is negligible. */
  leadMs(): number;
  /** Moves `versionMs` forward to a time that the cluster has reached. */
  follow(versionMs: number): void;
  /**
   * Whether the node has read a peer's clock since startup, or has no peers. Until then, `ownMs`
   * may be arbitrarily wrong.
   */
  isCompared(): boolean;
  /** Merges a timestamp from a peer or a record. Never fails. */
  observe(stamp: Stamp): void;
  /**
   * Issues a version above all issued and observed versions and below the durable ceiling.
   * @throws KvError KV_STORE_FAILED, KV_CLOCK_SKEW
   */
  issue(use?: VersionUse): Version;
}
