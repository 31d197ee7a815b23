import { GOSSIP_LIMITS } from '../../../core/gossip-limits.js';
import type { LivenessState } from '../../../core/views/node-views.js';
import { leastSilenceMs, phiOf, withInterval } from '../../../node/membership/phi-accrual.js';
import {
  judge,
  livenessOf,
  wantsProbe,
  type Evidence,
  type Suspicion,
} from '../../../node/membership/suspicion.js';
import type { PairTable } from './pair-table.js';

const UP: Suspicion = { kind: 'up', sinceMs: 0 };
const LEAST_SILENCE_MS = leastSilenceMs(GOSSIP_LIMITS.suspectPhi);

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
export class ModelBeliefs {
  readonly #pairs: PairTable;
  /** For each observer, the peers that it does not consider up. */
  readonly #doubts: readonly Map<number, Suspicion>[];
  readonly #changed: (to: LivenessState) => void;

  /** Calls `changed` on every liveness change. */
  constructor(pairs: PairTable, changed: (to: LivenessState) => void) {
    this.#pairs = pairs;
    this.#doubts = Array.from({ length: pairs.nodes }, () => new Map<number, Suspicion>());
    this.#changed = changed;
  }

  /** The suspicion state of each peer that `observer` does not consider up. */
  doubtsOf(observer: number): ReadonlyMap<number, Suspicion> {
    return this.#doubts[observer]!;
  }

  /** Records a new heartbeat. `direct` means that it came from the node itself. */
  heartbeat({ observer, other }: Pair, direct: boolean, nowMs: number): void {
    const { nodes, heardMs, doubted } = this.#pairs;
    const at = observer * nodes + other;
    if (doubted[at] === 0) {
      this.#interval(at, Math.min(nowMs - heardMs[at]!, GOSSIP_LIMITS.downAfterMs));
      heardMs[at] = nowMs;
      return;
    }
    heardMs[at] = nowMs;
    const pair = { observer, other };
    if (direct && this.#weigh(pair, { kind: 'answered' }, nowMs)) return;
    this.#weigh(pair, { kind: 'heartbeat' }, nowMs);
  }

  /** Records a reply to a probe. */
  answered(pair: Pair, nowMs: number): void {
    const belief = this.#beliefOf(pair);
    if (belief.kind !== 'down')
      this.#pairs.heardMs[pair.observer * this.#pairs.nodes + pair.other] = nowMs;
    this.#weigh(pair, { kind: 'answered' }, nowMs);
  }

  /** Records a probe round without a reply. */
  unanswered({ startedMs, observer, other }: Probing, indirect: number, nowMs: number): void {
    const pair = { observer, other };
    const silentMs = nowMs - this.#heardMs(pair);
    this.#weigh(pair, { kind: 'unanswered', startedMs, indirect, silentMs }, nowMs);
  }

  /**
   * Evaluates how long each of the observer's peers has been silent. A new suspicion triggers an
   * immediate direct probe. If `answersAtOnce` reports a reply, the suspicion is counted but never
   * stored.
   */
  tick(observer: number, nowMs: number, answersAtOnce: () => boolean): void {
    const { nodes, heardMs, doubted, sumMs, counts } = this.#pairs;
    const row = observer * nodes;
    const early = nowMs - LEAST_SILENCE_MS;
    for (let at = row; at < row + nodes; at++) {
      if (heardMs[at]! >= early || doubted[at] === 1 || at === row + observer) continue;
      const silentMs = nowMs - heardMs[at]!;
      const phi = phiOf({ sumMs: sumMs[at]!, count: counts[at]! }, silentMs);
      if (phi <= GOSSIP_LIMITS.suspectPhi) continue;
      if (answersAtOnce()) {
        this.#changed('suspect');
        heardMs[at] = nowMs;
        continue;
      }
      const evidence = {
        kind: 'silence',
        phi,
        silentMs,
        suspectPhi: GOSSIP_LIMITS.suspectPhi,
      } as const;
      this.#weigh({ observer, other: at - row }, evidence, nowMs);
    }
  }

  /** Starts up to `room` probe rounds, for the peers that have been silent longest. */
  beginProbes(observer: number, room: number, nowMs: number): readonly Probing[] {
    const doubts = this.#doubts[observer]!;
    if (doubts.size === 0) return [];
    const due: (readonly [other: number, heardMs: number])[] = [];
    for (const [other, belief] of doubts) {
      const heardMs = this.#heardMs({ observer, other });
      if (wantsProbe(belief, { nowMs, silentMs: nowMs - heardMs })) due.push([other, heardMs]);
    }
    due.sort(([, a], [, b]) => a - b);
    return due.slice(0, Math.max(0, room)).map(([other, heardMs]) => {
      const belief = this.#beliefOf({ observer, other });
      const first = belief.kind === 'suspect' && belief.sinceMs === nowMs;
      this.#weigh({ observer, other }, { kind: 'probing', silentMs: nowMs - heardMs }, nowMs);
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
  #weigh(pair: Pair, evidence: Evidence, nowMs: number): boolean {
    const before = this.#beliefOf(pair);
    const { next, event } = judge(before, evidence, nowMs);
    const { observer, other } = pair;
    const isUp = next.kind === 'up';
    if (isUp) this.#doubts[observer]!.delete(other);
    else this.#doubts[observer]!.set(other, next);
    this.#pairs.doubted[observer * this.#pairs.nodes + other] = isUp ? 0 : 1;
    if (event === undefined) return false;
    this.#changed(livenessOf(next));
    return true;
  }

  #beliefOf({ observer, other }: Pair): Suspicion {
    return this.#doubts[observer]!.get(other) ?? UP;
  }

  #heardMs({ observer, other }: Pair): number {
    return this.#pairs.heardMs[observer * this.#pairs.nodes + other]!;
  }
}
