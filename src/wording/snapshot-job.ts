import type { JobView } from '../core/views/job-views.js';
import type { SnapshotView } from '../core/views/snapshot-views.js';
import type { StatusView } from '../core/views/status-views.js';
import { formatElapsed } from '../stdx/figures.js';
import { formatSize, safeSum } from '../stdx/size.js';

/** Returns the open snapshots, oldest first, each with the space that it takes on all nodes. */
export function openSnapshots({ nodes }: Pick<StatusView, 'nodes'>): readonly SnapshotView[] {
  const byId = new Map<string, SnapshotView>();
  for (const one of nodes.flatMap(({ report }) => report?.snapshots?.rows ?? [])) {
    const keptBytes = safeSum(one.keptBytes, byId.get(one.id)?.keptBytes ?? 0);
    byId.set(one.id, { ...one, keptBytes });
  }
  return [...byId.values()].sort((a, b) => b.ageMs - a.ageMs);
}

export function snapshotJob({ id, namespace, ageMs, keptBytes }: SnapshotView): JobView {
  const about = `${formatElapsed(ageMs)} old, keeps ${formatSize(keptBytes)} of ${namespace}`;
  const none = { done: 0, total: 0, unit: 'byte', node: '', problem: '' } as const;
  return { job: id, kind: 'snapshot', state: 'running', step: 'open', about, ...none };
}
