import {
  ROUTER_REPORT_LIMITS as LIMITS,
  routerText,
  type RoutersView,
  type RouterView,
} from '../../core/views/router-views.js';
import { compareNames } from '../../stdx/compare-names.js';
import type { ReportResults } from '../reports/cluster-reports.js';

const STATE_ORDER: readonly RouterView['state'][] = ['silent', 'draining', 'up'];

/** Merges the routers that the nodes remember. Returns undefined if there are none. */
export function routersView(results: ReportResults): RoutersView | undefined {
  const latest = new Map<string, RouterView>();
  for (const { report: node, routers = [] } of results.values())
    for (const { report, ageMs } of routers) {
      if (ageMs >= (latest.get(report.routerId)?.ageMs ?? Infinity)) continue;
      const state = ageMs > LIMITS.silentMs ? 'silent' : report.state;
      latest.set(report.routerId, { state, node: node?.name ?? '', ageMs, report });
    }
  // A restarted router has a new id, and replaces the one whose last report came before its start.
  const startedMsAgo = new Map<string, number>();
  for (const { report, ageMs } of latest.values()) {
    const known = startedMsAgo.get(routerText(report)) ?? Infinity;
    startedMsAgo.set(routerText(report), Math.min(known, ageMs + report.uptimeMs));
  }
  const rows = [...latest.values()]
    .filter(({ report, ageMs }) => ageMs <= (startedMsAgo.get(routerText(report)) ?? Infinity))
    // A router that falls silent after draining has stopped as planned.
    .filter(({ state, report }) => state !== 'silent' || report.state !== 'draining')
    .sort(
      (a, b) =>
        STATE_ORDER.indexOf(a.state) - STATE_ORDER.indexOf(b.state) ||
        compareNames(routerText(a.report), routerText(b.report)),
    );
  if (rows.length === 0) return undefined;
  const count = (state: RouterView['state']): number =>
    rows.filter((row) => row.state === state).length;
  const counts = { up: count('up'), draining: count('draining'), silent: count('silent') };
  return { ...counts, rows: rows.slice(0, LIMITS.listed) };
}
