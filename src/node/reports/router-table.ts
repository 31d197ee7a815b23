import { badUsage } from '../../core/errors.js';
import {
  ROUTER_REPORT_LIMITS as LIMITS,
  type RememberedRouter,
  type RouterReport,
} from '../../core/views/router-views.js';
import type { Clock } from '../../env/clock.js';

/** Remembers the latest report of each router that has recently reported to this node. */
export class RouterTable {
  readonly #clock: Clock;
  /** By router id, least recent first. */
  readonly #latest = new Map<string, { readonly report: RouterReport; readonly atMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A full table forgets the router that has been silent longest. @throws KvError KV_USAGE */
  note(report: RouterReport): void {
    const problem = problemOf(report);
    if (problem !== undefined) throw badUsage(`a router's report ${problem}`);
    this.#latest.delete(report.routerId);
    this.#latest.set(report.routerId, { report, atMs: this.#clock.monotonicMs() });
    this.#forget();
  }

  recent(): RememberedRouter[] {
    this.#forget();
    const nowMs = this.#clock.monotonicMs();
    return [...this.#latest.values()].map(({ report, atMs }) => ({ report, ageMs: nowMs - atMs }));
  }

  #forget(): void {
    const oldestMs = this.#clock.monotonicMs() - LIMITS.keptMs;
    for (const [id, { atMs }] of this.#latest) {
      if (atMs >= oldestMs && this.#latest.size <= LIMITS.perNode) return;
      this.#latest.delete(id);
    }
  }
}

/** Every operator's status shows the report, so it must be small and its figures must add up. */
function problemOf(report: RouterReport): string | undefined {
  const { routerId, name, host, address, release, reads, writes, redis } = report;
  if (routerId === '' || address === '') return 'needs an id and an address';
  const texts = [routerId, name, host, address, release, redis?.address, redis?.namespace];
  if (texts.some((text = '') => text.length > LIMITS.textLength))
    return `has a text of more than ${LIMITS.textLength} characters`;
  const figures = [
    ...[report.uptimeMs, report.cacheHitsPerSecond, report.cacheMissesPerSecond],
    ...[reads, writes].flatMap(({ perSecond, p50Ms, p99Ms }) => [perSecond, p50Ms, p99Ms]),
    redis?.commandsPerSecond,
  ];
  const isValid = figures.every((figure = 0) => figure >= 0 && figure <= Number.MAX_SAFE_INTEGER);
  return isValid ? undefined : 'has a figure that is negative, too large or not a number';
}
