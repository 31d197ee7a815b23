import { GOSSIP_LIMITS } from '../../../core/gossip-limits.js';
import type { LivenessState } from '../../../core/views/node-views.js';
import { minSilenceMs, phiOf, withInterval } from '../../../node/membership/phi-accrual.js';
import {
  evaluate,
  livenessOf,
  wantsProbe,
  type Evidence,
  type Suspicion,
} from '../../../node/membership/suspicion.js';
import type { PairTable } from './pair-table.js';

const UP: Suspicion = { kind: 'up', sinceMs: 0 };
const MIN_SILENCE_MS = minSilenceMs(GOSSIP_LIMITS.suspectPhi);

/** Identifies the view that `observer` has of `other`. */
export interface Pair {
  readonly observer: number;
  readonly other: number;
}

/** The target and start time of a probe round. */
export interface Probing extends Pair {
  readonly startedMs: number;
  /** True for the first round of a suspicion, whose direct probe has already failed. */
  readonly first: boolean;
}

/**
 * Models `FailureDetector` for every pair of nodes, with the production rules over numeric columns.
 * Only suspect and down peers need an object.
 */
export class ModelDetector {
  readonly #pairs: PairTable;
  /** For each observer, the peers that it does not consider up. */
  readonly #suspicions: readonly Map<number, Suspicion>[];
  readonly #changed: (to: LivenessState) => void;

  /** Calls `changed` on every liveness change. */
  constructor(pairs: PairTable, changed: (to: LivenessState) => void) {
    this.#pairs = pairs;
    this.#suspicions = Array.from({ length: pairs.nodes }, () => new Map<number, Suspicion>());
    this.#changed = changed;
  }

  /** The suspicion state of each peer that `observer` does not consider up. */
  suspicionsOf(observer: number): ReadonlyMap<number, Suspicion> {
    return this.#suspicions[observer]!;
  }

  /** Records a new heartbeat. `direct` means that it came from the node itself. */
  heartbeat({ observer, other }: Pair, direct: boolean, nowMs: number): void {
    const { nodes, lastHeardMs, suspected } = this.#pairs;
    const at = observer * nodes + other;
    if (suspected[at] === 0) {
      this.#interval(at, Math.min(nowMs - lastHeardMs[at]!, GOSSIP_LIMITS.downAfterMs));
      lastHeardMs[at] = nowMs;
      return;
    }
    lastHeardMs[at] = nowMs;
    const pair = { observer, other };
    if (direct && this.#applyEvidence(pair, { kind: 'answered' }, nowMs)) return;
    this.#applyEvidence(pair, { kind: 'heartbeat' }, nowMs);
  }

  /** Records a reply to a probe. */
  probeSucceeded(pair: Pair, nowMs: number): void {
    const suspicion = this.#suspicionOf(pair);
    if (suspicion.kind !== 'down')
      this.#pairs.lastHeardMs[pair.observer * this.#pairs.nodes + pair.other] = nowMs;
    this.#applyEvidence(pair, { kind: 'answered' }, nowMs);
  }

  /** Records a probe round without a reply. */
  probeFailed({ startedMs, observer, other }: Probing, indirect: number, nowMs: number): void {
    const pair = { observer, other };
    const silentMs = nowMs - this.#lastHeardMs(pair);
    this.#applyEvidence(pair, { kind: 'unanswered', startedMs, indirect, silentMs }, nowMs);
  }

  /**
   * Evaluates how long each of the observer's peers has been silent. A new suspicion triggers an
   * immediate direct probe. If `repliesAtOnce` reports a reply, the suspicion is counted but never
   * stored.
   */
  tick(observer: number, nowMs: number, repliesAtOnce: () => boolean): void {
    const { nodes, lastHeardMs, suspected, sumMs, counts } = this.#pairs;
    const row = observer * nodes;
    const early = nowMs - MIN_SILENCE_MS;
    for (let at = row; at < row + nodes; at++) {
      if (lastHeardMs[at]! >= early || suspected[at] === 1 || at === row + observer) continue;
      const silentMs = nowMs - lastHeardMs[at]!;
      const phi = phiOf({ sumMs: sumMs[at]!, count: counts[at]! }, silentMs);
      if (phi <= GOSSIP_LIMITS.suspectPhi) continue;
      if (repliesAtOnce()) {
        this.#changed('suspect');
        lastHeardMs[at] = nowMs;
        continue;
      }
      const evidence = {
        kind: 'silence',
        phi,
        silentMs,
        suspectPhi: GOSSIP_LIMITS.suspectPhi,
      } as const;
      this.#applyEvidence({ observer, other: at - row }, evidence, nowMs);
    }
  }

  /** Starts up to `room` probe rounds, for the peers that have been silent longest. */
  beginProbes(observer: number, room: number, nowMs: number): readonly Probing[] {
    const suspicions = this.#suspicions[observer]!;
    if (suspicions.size === 0) return [];
    const due: (readonly [other: number, heardMs: number])[] = [];
    for (const [other, suspicion] of suspicions) {
      const lastHeardMs = this.#lastHeardMs({ observer, other });
      if (wantsProbe(suspicion, { nowMs, silentMs: nowMs - lastHeardMs }))
        due.push([other, lastHeardMs]);
    }
    due.sort(([, a], [, b]) => a - b);
    return due.slice(0, Math.max(0, room)).map(([other, lastHeardMs]) => {
      const suspicion = this.#suspicionOf({ observer, other });
      const first = suspicion.kind === 'suspect' && suspicion.sinceMs === nowMs;
      this.#applyEvidence(
        { observer, other },
        { kind: 'probing', silentMs: nowMs - lastHeardMs },
        nowMs,
      );
      return { observer, other, startedMs: nowMs, first };
    });
  }

  #interval(at: number, intervalMs: number): void {
    const { sumMs, counts } = this.#pairs;
    const window = withInterval({ sumMs: sumMs[at]!, count: counts[at]! }, intervalMs);
    sumMs[at] = window.sumMs;
    counts[at] = window.count;
  }

  /** True when the liveness changed. */
  #applyEvidence(pair: Pair, evidence: Evidence, nowMs: number): boolean {
    const before = this.#suspicionOf(pair);
    const { next, event } = evaluate(before, evidence, nowMs);
    const { observer, other } = pair;
    const isUp = next.kind === 'up';
    if (isUp) this.#suspicions[observer]!.delete(other);
    else this.#suspicions[observer]!.set(other, next);
    this.#pairs.suspected[observer * this.#pairs.nodes + other] = isUp ? 0 : 1;
    if (event === undefined) return false;
    this.#changed(livenessOf(next));
    return true;
  }

  #suspicionOf({ observer, other }: Pair): Suspicion {
    return this.#suspicions[observer]!.get(other) ?? UP;
  }

  #lastHeardMs({ observer, other }: Pair): number {
    return this.#pairs.lastHeardMs[observer * this.#pairs.nodes + other]!;
  }
}
