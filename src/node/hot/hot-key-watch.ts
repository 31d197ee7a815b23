import { countId, LATEST_PERIOD, peaksIn, tagIdOf } from '../../core/hot/hot-counts.js';
import { HOT_LIMITS } from '../../core/hot/hot-limits.js';
import type { HotKeyReport } from '../../core/hot/hot-views.js';
import type { Logger } from '../../env/log.js';
import { presentMembers } from '../reports/view-context.js';
import type { MetadataService } from '../services.js';
import { collectCounts, type CollectParts } from './collect-counts.js';

const PERIOD_SECONDS = HOT_LIMITS.periodMs / 1000;
/** The busiest keys of a node that it asks about. */
const CANDIDATES = 8;
/** A node asks at most 10 peers a second on average, and pauses at least this long. */
const MS_PER_MEMBER = 100;
const MIN_INTERVAL_MS = 2_000;

interface WatchParts extends CollectParts {
  readonly log: Logger;
  readonly metadata: Pick<MetadataService, 'current'>;
}

/**
 * Decides whether a key raises `KV_HOT_KEY`. A key's traffic may be split among any number of
 * coordinators, but one of them has at least an equal part. Only a node with such a part asks its
 * peers for theirs, so a cluster without busy keys sends nothing.
 */
export class HotKeyWatch {
  readonly #parts: WatchParts;
  #nextMs = 0;
  #found: { readonly report: HotKeyReport; readonly minLoad: number } | undefined;

  constructor(parts: WatchParts) {
    this.#parts = parts;
  }

  /** The key of the latest check, for as long as this node still has its part of a busy key. */
  report(): HotKeyReport | undefined {
    const found = this.#found;
    if (found === undefined) return undefined;
    // The checks end with the traffic.
    const isCurrent = this.#parts.clock.monotonicMs() < this.#nextMs + 2 * HOT_LIMITS.windowMs;
    const [busiest] = this.#parts.history.select({ limit: HOT_LIMITS.historyKeys, wanted: [] });
    const isBusy = busiest?.keys.some(({ load }) => load >= found.minLoad) === true;
    return isCurrent && isBusy ? found.report : undefined;
  }

  /** Starts a check if one is due. It runs after the caller's code. */
  check(): void {
    const { clock, log } = this.#parts;
    if (clock.monotonicMs() < this.#nextMs) return;
    this.#nextMs = Infinity;
    Promise.resolve()
      .then(() => this.#check())
      .then(
        (pauseMs) => {
          this.#nextMs = clock.monotonicMs() + pauseMs;
        },
        (error: unknown) => {
          this.#nextMs = clock.monotonicMs() + HOT_LIMITS.periodMs;
          log.warn('the check for hot keys failed', { error: String(error) });
        },
      );
  }

  /** Returns the time until the next check. */
  async #check(): Promise<number> {
    const { metadata, history } = this.#parts;
    const view = metadata.current();
    if (view === undefined) return 0;
    const members = presentMembers({ view });
    const { alertPerSecond, listedPerSecond } = HOT_LIMITS;
    const minLoad = PERIOD_SECONDS * Math.max(listedPerSecond, alertPerSecond / members.length);
    const keys = history
      .steady()
      .filter(({ load }) => load >= minLoad)
      .slice(0, CANDIDATES);
    if (keys.length === 0) {
      this.#found = undefined;
      return 0;
    }
    const wanted = [{ startMs: LATEST_PERIOD, operations: 0, keys }];
    const { tallies } = await collectCounts(this.#parts, members, { limit: CANDIDATES, wanted });
    const busy = peaksIn(tallies)
      .map(({ count }) => count)
      .filter(({ load }) => load >= alertPerSecond * PERIOD_SECONDS);
    const [busiest] = busy;
    // A tag is as busy as its keys together, but one of its keys is more specific.
    const count = busiest && (busy.find((one) => tagIdOf(one) === countId(busiest)) ?? busiest);
    const namespace = view.metadata.namespaces.find(({ id }) => id === count?.namespace);
    this.#found = count &&
      namespace && {
        minLoad,
        report: {
          namespace: namespace.name,
          isTag: count.isTag,
          operationsPerSecond: (count.reads + count.writes) / PERIOD_SECONDS,
          loadPerSecond: count.load / PERIOD_SECONDS,
        },
      };
    return Math.max(MIN_INTERVAL_MS, members.length * MS_PER_MEMBER);
  }
}
