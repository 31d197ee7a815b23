import { VersionTime } from '../../core/version/version-time.js';
import type { SimCluster } from '../sim-cluster.js';
import type { SimProcess } from '../sim-process.js';

/**
 * How far a hybrid clock can be ahead of every wall clock. A node whose wall clock is far off may
 * expire values by it.
 */
const HYBRID_AHEAD_MS = 15_000;

/**
 * No node follows a clock that is further than this ahead of the median. This is twice the
 * cluster's skew bound.
 */
const FOLLOWED_MS = 20_000;

/**
 * Allowance for a node's estimate of a peer's clock, which is as old as the message that carried
 * it.
 */
const ESTIMATE_MS = 2_000;

/** A larger fall of the highest clock is a correction, and no longer excuses an early expiry. */
const SET_BACK_MS = 9_000;

/** Sources of wall clock readings. */
export interface WatchedClocks {
  readonly monotonicMs: () => number;
  /** All node machines, including those that are down. */
  readonly nodes: () => readonly number[];
  /** The host of each of those machines. */
  readonly hosts?: () => readonly string[];
  /** All machines, including clients. */
  readonly all: () => readonly number[];
  /**
   * Nodes that have not compared clocks with a peer, and so rely on the local clock for requests
   * that they serve alone.
   */
  readonly uncompared: () => readonly number[];
  /** The median time as estimated by each node that finds its own clock ahead of it. */
  readonly medians: () => readonly number[];
  /** The medians that nodes still hold from before their clocks were set back. */
  readonly believed: () => readonly number[];
}

/** A put with a TTL. */
interface Followed {
  lowestWallMs: number;
  setBackMs?: number;
}

/** Tracks the range of clock readings, which bounds when the checkers allow a value to expire. */
export class ClockWatch {
  readonly #clocks: WatchedClocks;
  readonly #followed: Followed[] = [];
  readonly #versionTime = new VersionTime();
  /** By host, the furthest that its wall clock has been ahead of the monotonic one. */
  readonly #peaks = new Map<string, number>();
  #highestMs = 0;
  #setBackMs = 0;
  #expiryMs = 0;
  #lowestMs = 0;
  #readings: readonly number[] = [];
  #steppedBackFromMs = 0;

  constructor(clocks: WatchedClocks) {
    this.#clocks = clocks;
  }

  /** Samples all clocks. Call this before and after stepping one. */
  sample(): void {
    const clocks = Float64Array.from(this.#clocks.all()).sort();
    const readings = this.#clocks.nodes();
    const nodes = Float64Array.from(readings).sort();
    const monoMs = this.#clocks.monotonicMs();
    this.#notePeaks();
    this.#noteSteps(readings);
    const middleMs = Math.max(clocks[clocks.length >> 1] ?? 0, nodes[nodes.length >> 1] ?? 0);
    const followedMs = clocks.findLast((wallMs) => wallMs - middleMs <= FOLLOWED_MS) ?? 0;
    this.#highestMs = this.#versionTime.advance(
      Math.max(followedMs, ...this.#clocks.uncompared(), ...this.#clocks.believed()),
      monoMs,
    );
    const lowestMs = Math.min(...nodes);
    const highestMs = Math.max(...nodes);
    const isFarOff = highestMs - lowestMs > FOLLOWED_MS;
    const usedMs = isFarOff ? this.#highestMs + HYBRID_AHEAD_MS : highestMs;
    if (this.#expiryMs - usedMs > this.#setBackMs + SET_BACK_MS)
      this.#setBackMs = this.#expiryMs - usedMs + HYBRID_AHEAD_MS;
    this.#expiryMs = Math.max(this.#expiryMs, usedMs + this.#setBackMs);
    if (lowestMs < this.#lowestMs)
      for (const put of this.#followed) put.lowestWallMs = Math.min(put.lowestWallMs, lowestMs);
    this.#lowestMs = lowestMs;
  }

  /** For each host, the time that its clock would show had it never gone back; latest first. */
  peaksOfHosts(): readonly number[] {
    this.#notePeaks();
    const monoMs = this.#clocks.monotonicMs();
    return [...this.#peaks.values()].map((ms) => ms + monoMs).sort((a, b) => b - a);
  }

  #notePeaks(): void {
    const times = this.#clocks.nodes();
    const monoMs = this.#clocks.monotonicMs();
    for (const [i, host] of (this.#clocks.hosts?.() ?? []).entries())
      this.#peaks.set(host, Math.max(this.#peaks.get(host) ?? 0, times[i]! - monoMs));
  }

  #noteSteps(readings: readonly number[]): void {
    for (const [i, beforeMs] of this.#readings.entries())
      if (beforeMs - (readings[i] ?? beforeMs) > SET_BACK_MS)
        this.#steppedBackFromMs = Math.max(this.#steppedBackFromMs, beforeMs);
    this.#readings = readings;
  }

  /** The latest time from which a node's clock was set back by a large step, or 0. */
  steppedBackFromMs(): number {
    return this.#steppedBackFromMs;
  }

  wereSetBack(): boolean {
    return this.#setBackMs > 0;
  }

  /** Lowers a put's `lowestWallMs` whenever a clock goes back, because a late attempt may use it. */
  follow(put: Followed): void {
    this.sample();
    put.setBackMs = this.#setBackMs;
    this.#followed.push(put);
  }

  /**
   * A lower bound on the time that nodes use for expiry from now on, unless a clock is stepped
   * back.
   */
  lowestMs(): number {
    return Math.min(...this.#clocks.nodes(), ...this.#clocks.medians());
  }

  /**
   * Upper bounds on the times that any node has used so far. `expiryMs` covers expiry checks: it is
   * the highest node clock, unless one is far off, plus all corrections so far. A put's `setBackMs`
   * has those before it. `wallMs` covers version time.
   */
  highest(): { readonly expiryMs: number; readonly wallMs: number } {
    this.sample();
    return { expiryMs: this.#expiryMs, wallMs: this.#highestMs + ESTIMATE_MS };
  }
}

/** Watches the clocks of a cluster and its clients. */
export function watchClocks(
  cluster: SimCluster,
  clients: ReadonlyMap<string, SimProcess>,
): ClockWatch {
  return new ClockWatch({
    monotonicMs: () => cluster.scheduler.nowMs(),
    believed: () => cluster.running().map(({ node }) => node.commonWallMs() ?? 0),
    nodes: () => cluster.machines().map(({ clock }) => clock.wallMs()),
    hosts: () => cluster.machines().map(({ name }) => cluster.locationOf(name).host),
    all: () => [...cluster.machines(), ...clients.values()].map(({ clock }) => clock.wallMs()),
    uncompared: () =>
      cluster
        .running()
        .filter(({ node }) => !node.hasComparedClock())
        .map(({ machine }) => machine.clock.wallMs()),
    medians: () => {
      const medians: number[] = [];
      for (const { node, machine } of cluster.running()) {
        const medianMs = node.commonWallMs() ?? Infinity;
        if (machine.clock.wallMs() - medianMs > cluster.settings.clockSkewWarnMs)
          medians.push(medianMs);
      }
      return medians;
    },
  });
}
