import {
  countId,
  HotTally,
  LATEST_PERIOD,
  peaksIn,
  periodsOf,
  type HotCount,
  type HotCountsQuery,
  type HotPeriod,
} from '../../core/hot/hot-counts.js';
import { HOT_LIMITS } from '../../core/hot/hot-limits.js';
import { HotSketch, type SketchWindow } from '../../core/hot/hot-sketch.js';
import type { KeyHeat } from '../../core/hot/key-heat.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import type { Clock } from '../../env/clock.js';
import type { TaskGroup } from '../../env/task-group.js';
import { copyBytes } from '../../stdx/bytes.js';
import type { MetadataService } from '../services.js';

const { windowMs: WINDOW_MS, periodMs: PERIOD_MS } = HOT_LIMITS;

export interface HotHistoryParts {
  readonly clock: Clock;
  readonly metadata: Pick<MetadataService, 'current'>;
  /** Called after each window, from inside the sketch, so it must not use the history at once. */
  readonly onWindow: () => void;
}

/** A key for which calls wait now. */
interface ContendedKey extends Pick<HotCount, 'namespace' | 'key'> {
  readonly waiters: number;
}

/** The counts of a window or period, and its start in monotonic time. */
interface TimedTally {
  readonly atMs: number;
  readonly tally: HotTally;
}

/**
 * Remembers this coordinator's busiest keys: each second of the last 10, and each period of 10
 * seconds of the last hour. Periods follow the wall clock, so that those of all nodes add up.
 */
export class HotHistory {
  readonly sketch = new HotSketch((window) => {
    this.#add(window);
  });
  readonly #parts: HotHistoryParts;
  #windows: TimedTally[] = [];
  /** By their Unix time, oldest first. */
  readonly #periods = new Map<number, TimedTally>();
  #open: HotTally | undefined;
  /** The waits of the running window. */
  #waits = new HotTally();
  /** The namespaces when the running window began. */
  #namespaces: readonly Namespace[] = [];

  constructor(parts: HotHistoryParts) {
    this.#parts = parts;
  }

  /** Returns the counts that a peer, or this node, asks for. */
  select({ sinceMs, namespace, limit, wanted }: HotCountsQuery): HotPeriod[] {
    const latest = this.#mergeWindows();
    if (wanted.length > 0)
      return wanted.map(({ startMs, keys }) => {
        const tally = startMs === LATEST_PERIOD ? latest : this.#periods.get(startMs)?.tally;
        const known = keys.flatMap((count) => tally?.counts.get(countId(count)) ?? []);
        return { startMs, operations: tally?.operations ?? 0, keys: known };
      });
    const tallies =
      sinceMs === undefined ? new Map([[LATEST_PERIOD, latest]]) : this.#periodsSince(sinceMs);
    const peaks = peaksIn(tallies)
      .filter(({ count }) => namespace === undefined || count.namespace === namespace)
      .slice(0, limit);
    if (sinceMs !== undefined) return periodsOf(peaks, tallies);
    const keys = peaks.map(({ count }) => count);
    return [{ startMs: LATEST_PERIOD, operations: latest.operations, keys }];
  }

  /**
   * Returns the keys that have had traffic throughout the last 10 seconds, busiest first. A key
   * may miss two of the later seconds, as it does when the node pauses.
   */
  steady(): HotCount[] {
    const latest = this.#mergeWindows();
    const [first] = this.#windows;
    if (first?.atMs !== this.#oldestMs()) return [];
    const missed = (id: string): number =>
      PERIOD_MS / WINDOW_MS - this.#windows.filter(({ tally }) => tally.counts.has(id)).length;
    return [...latest.counts]
      .filter(([id]) => first.tally.counts.has(id) && missed(id) <= 2)
      .map(([, count]) => count)
      .sort((a, b) => b.load - a.load);
  }

  /** Counts a sample of the calls that wait for locks. It stands for `HOT_LIMITS.sampleMs`. */
  countWaiters(keys: readonly ContendedKey[]): void {
    this.#advance();
    const none = { isTag: false, reads: 0, writes: 0, limited: 0, load: 0 };
    const counts = keys.map(({ namespace, key, waiters }) => ({
      namespace,
      key: copyBytes(key),
      waitMs: waiters * HOT_LIMITS.sampleMs,
      ...none,
    }));
    this.#waits.add({ operations: 0, keys: counts });
    this.#waits.trim(HOT_LIMITS.historyKeys);
  }

  /** The counts of the last complete second. */
  lastSecond(): HotCount[] {
    this.#advance();
    const last = this.#windows.at(-1);
    const isLast = last?.atMs === this.#oldestMs() + PERIOD_MS - WINDOW_MS;
    return isLast ? [...last.tally.counts.values()] : [];
  }

  #mergeWindows(): HotTally {
    this.#advance();
    const latest = new HotTally();
    for (const { tally } of this.#windows) latest.merge(tally);
    return latest;
  }

  #periodsSince(sinceMs: number): Map<number, HotTally> {
    const fromMs = this.#parts.clock.monotonicMs() - sinceMs - PERIOD_MS;
    const periods = [...this.#periods].filter(([, { atMs }]) => atMs > fromMs);
    return new Map(periods.map(([startMs, { tally }]) => [startMs, tally]));
  }

  #advance(): void {
    this.sketch.advance(this.#parts.clock.monotonicMs());
    this.#forgetWindows();
  }

  #forgetWindows(): void {
    const oldestMs = this.#oldestMs();
    this.#windows = this.#windows.filter(({ atMs }) => atMs >= oldestMs);
  }

  /** The start of the oldest of the last 10 complete windows. */
  #oldestMs(): number {
    return Math.floor(this.#parts.clock.monotonicMs() / WINDOW_MS) * WINDOW_MS - PERIOD_MS;
  }

  #add(window: SketchWindow): void {
    const keys = [...this.#countsOf(window), ...this.#waits.counts.values()];
    this.#waits = new HotTally();
    if (window.operations === 0 && keys.length === 0) return;
    const tally = new HotTally();
    tally.add({ operations: window.operations, keys });
    this.#windows.push({ atMs: window.startMs, tally });
    this.#forgetWindows();
    this.#periodAt(window.startMs).merge(tally);
    if (keys.length > 0) this.#parts.onWindow();
  }

  #countsOf({ keys, tags }: SketchWindow): HotCount[] {
    const before = this.#namespaces;
    const now = this.#parts.metadata.current()?.metadata.namespaces ?? [];
    this.#namespaces = now;
    if (keys.length + tags.length === 0) return [];
    // The sketch knows only names, and a name may have passed to another namespace meanwhile.
    const ids = new Map(before.map(({ name, id }) => [name, id]));
    if (now !== before) for (const { name, id } of now) if (ids.get(name) !== id) ids.delete(name);
    const countOf = (heat: KeyHeat, isTag: boolean): HotCount[] => {
      const namespace = ids.get(heat.namespace);
      const { reads, writes, limited } = heat.counts;
      const load = heat.counts.load - heat.counts.forwardedLoad;
      if (namespace === undefined || load + limited === 0) return [];
      return [{ namespace, key: heat.bytes, isTag, reads, writes, limited, load, waitMs: 0 }];
    };
    return [
      ...keys.flatMap((heat) => countOf(heat, false)),
      ...tags.flatMap((heat) => countOf(heat, true)),
    ];
  }

  /** Returns the period of a window. Starting one trims the previous, and drops the oldest. */
  #periodAt(atMs: number): HotTally {
    const { clock } = this.#parts;
    const wallMs = clock.wallMs() - (clock.monotonicMs() - atMs);
    const startMs = Math.floor(wallMs / PERIOD_MS) * PERIOD_MS;
    if (this.#open !== undefined && this.#periods.get(startMs)?.tally === this.#open)
      return this.#open;
    this.#open?.trim(HOT_LIMITS.historyKeys);
    this.#open = new HotTally();
    // A period recurs if the clock is set back.
    this.#periods.delete(startMs);
    this.#periods.set(startMs, { atMs, tally: this.#open });
    for (const [oldMs, old] of this.#periods) {
      if (old.atMs >= atMs - HOT_LIMITS.historyMs) break;
      this.#periods.delete(oldMs);
    }
    return this.#open;
  }
}

/** Returns a function that starts to count waiters. It goes on until there are none, so a node without locks has no timer. */
export function waiterSampler(
  tasks: Pick<TaskGroup, 'after'>,
  history: HotHistory,
  contention: () => readonly ContendedKey[],
): () => void {
  let isDue = false;
  const start = (): void => {
    if (isDue) return;
    isDue = true;
    tasks.after(HOT_LIMITS.sampleMs, () => {
      isDue = false;
      const keys = contention();
      if (keys.length === 0) return;
      history.countWaiters(keys);
      start();
    });
  };
  return start;
}
