import type { PartHistory } from '../core/backup/history.js';
import { scopeOf, type BackupSummary, type PartSummary } from '../core/backup/manifest.js';
import type { NodeId } from '../core/metadata/cluster-metadata.js';
import type { BackupRing } from './backup-owners.js';
import { isWaiting, mayBeginLate, ownersSinceMs } from './ring-history.js';

/** A finished backup, and those of its parts that are in the directory. */
interface ListedBackup {
  readonly summary: BackupSummary;
  readonly parts: readonly { readonly node: PartSummary }[];
  /** An expired backup only lends its segments to the later ones. */
  readonly state: string;
}

/** Moments to which `--at` can restore. */
export interface RestorablePeriod {
  readonly fromMs: number;
  readonly toMs: number;
  readonly cluster: string;
  readonly clusterId: string;
  /** Undefined for all. */
  readonly namespaces: readonly string[] | undefined;
}

export type Span = readonly [fromMs: number, toMs: number];

/** A node's latest part so far, and the time from which its parts hold every moment. */
interface Reach {
  readonly newest: number;
  readonly sinceMs: number;
}

/**
 * Finds the periods that the summaries alone prove to be restorable. `windowsOfLog` reads the
 * segments, and may find more. Expects the oldest backup first.
 */
export function restorablePeriods(backups: readonly ListedBackup[]): readonly RestorablePeriod[] {
  const byCluster = Map.groupBy(backups, ({ summary }) => summary.metadata.clusterId);
  return [...byCluster.values()].flatMap(periodsOfCluster).sort((a, b) => a.fromMs - b.fromMs);
}

/** Sorts spans, and joins those that touch. */
export function joinedSpans(spans: readonly Span[]): readonly Span[] {
  const joined: [fromMs: number, toMs: number][] = [];
  for (const [fromMs, toMs] of spans.toSorted((a, b) => a[0] - b[0])) {
    const last = joined.at(-1);
    if (last !== undefined && fromMs <= last[1]) last[1] = Math.max(last[1], toMs);
    else joined.push([fromMs, toMs]);
  }
  return joined;
}

function periodsOfCluster(backups: readonly ListedBackup[]): readonly RestorablePeriod[] {
  const series = backups.map(({ summary: { upToMs, metadata }, parts }): BackupRing => ({
    upToMs,
    metadata,
    logs: parts.map(({ node }) => node),
  }));
  const reaches = new Map<NodeId, Reach>();
  const scopes = new Map<string, { spans: Span[]; upToMs: number; summary: BackupSummary }>();
  for (const [at, { summary, parts, state }] of backups.entries()) {
    const backup = series[at]!;
    let sinceMs = ownersSinceMs(series, backup, summary.metadata.namespaces);
    for (const { nodeId, history } of parts.map(({ node }) => node)) {
      const isLate = history?.wholeFrom === 1 && mayBeginLate(series, backup, nodeId);
      const reach = reachOf(history, reaches.get(nodeId), isLate);
      reaches.set(nodeId, reach);
      if (!isWaiting(backup, nodeId)) sinceMs = Math.max(sinceMs, reach.sinceMs);
    }
    if (state === 'expired') continue;
    const key = scopeOf(summary).hasAllNamespaces ? '' : summary.namespaces.join();
    const scope = scopes.getOrInsertComputed(key, () => ({ spans: [], upToMs: 0, summary }));
    // A restore reads the first backup after its moment.
    if (state === 'complete') scope.spans.push([Math.max(sinceMs, scope.upToMs), summary.upToMs]);
    scope.upToMs = summary.upToMs;
  }
  return [...scopes].flatMap(([key, { spans, summary }]) => {
    const { clusterName: cluster, clusterId } = summary.metadata;
    const about = { cluster, clusterId, namespaces: key === '' ? undefined : summary.namespaces };
    return joinedSpans(spans.filter(([fromMs, toMs]) => fromMs < toMs)).map(([fromMs, toMs]) => ({
      fromMs,
      toMs,
      ...about,
    }));
  });
}

/** A part goes on from the previous one if it has every segment that was written in between. */
function reachOf(
  history: PartHistory | undefined,
  previous: Reach | undefined,
  isLate: boolean,
): Reach {
  if (history === undefined) return { newest: 0, sinceMs: Infinity };
  const { wholeFrom, newest, sinceMs, recoveredAtMs } = history;
  const ownMs = isLate ? 0 : sinceMs;
  const linkedMs = previous && wholeFrom <= previous.newest + 1 ? previous.sinceMs : Infinity;
  return { newest, sinceMs: Math.max(recoveredAtMs, Math.min(ownMs, linkedMs)) };
}
