import type { ClusterMetadata } from '../../core/metadata/cluster-metadata.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { settingOf } from '../../core/settings.js';
import { routerText, type RouterReport } from '../../core/views/router-views.js';
import {
  SLOW_LIMITS,
  slowest,
  withoutDroppedKey,
  type SlowQuery,
  type SlowView,
} from '../../core/views/slow-views.js';
import { SlowLog, type SlowLogParts } from '../../measures/slow-log.js';
import type { MeasuredEnv } from '../../measures/thread-sampler.js';
import type { KvNode } from '../node.js';

/** The slow requests of a node's own ports, and those of the routers that report to it. */
export class SlowRequests {
  readonly own: SlowLog;
  /** Separate, so that routers cannot displace the node's own. */
  readonly #routed: SlowLog;

  constructor(
    { clock, meter, sampler }: Pick<MeasuredEnv, 'clock' | 'meter' | 'sampler'>,
    node: () => KvNode | undefined,
  ) {
    const metadata = (): ClusterMetadata | undefined => node()?.metadata.current()?.metadata;
    const nameOf = (id: string): string => memberOf(metadata() ?? { members: [] }, id)?.name ?? id;
    const parts: SlowLogParts = {
      clock,
      targetMs: () => settingOf(metadata()?.settings, 'latency-target'),
      stalls: () => {
        const ended = meter.stalls
          .toArray()
          .map(({ endMs, lengthMs }) => ({ startMs: endMs - lengthMs, endMs }));
        return [...ended, { startMs: sampler.stalledFromMs, endMs: Infinity }];
      },
      namespaces: () => metadata()?.namespaces,
      levelOf: (namespace) =>
        metadata()?.namespaces.find(({ name }) => name === namespace)?.defaultLevel,
      pathOf: (key, request) =>
        node()
          ?.waits.pathOf(key, request)
          .map((wait) => ({ ...wait, node: nameOf(wait.node) })) ?? [],
    };
    this.own = new SlowLog(parts);
    this.#routed = new SlowLog(parts);
  }

  takeFrom(report: RouterReport): void {
    for (const request of report.slow?.requests.slice(0, SLOW_LIMITS.perRecentPeriod) ?? [])
      this.#routed.apply({ kind: 'request', request: { ...request, router: routerText(report) } });
  }

  view({ sinceMs, limit = SLOW_LIMITS.defaultRows }: SlowQuery): SlowView {
    const entries = [...this.own.since(sinceMs), ...this.#routed.since(sinceMs)];
    const requests = slowest(entries, Math.min(limit, SLOW_LIMITS.maxRows)).map((one) =>
      withoutDroppedKey(one.request, this.own.namespaces),
    );
    return { requests, targetMs: this.own.targetMs };
  }
}
