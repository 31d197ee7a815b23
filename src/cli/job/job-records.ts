import { isRequested } from '../../core/views/job-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import type { JobRecords } from '../../wording/job-progress.js';
import type { RingResponses } from '../ring/ring-snapshot.js';

export function recordsOf({ namespaces, described, status }: RingResponses): JobRecords {
  const { nodes, atMs } = status;
  return { namespaces: namespaces.namespaces, members: described.nodes, nodes, atMs };
}

/** Gathers all unfinished jobs but the plan in `jobs`: the recorded ones, then those of nodes. */
export function withAllJobs(status: StatusView): StatusView {
  const driven = status.nodes.flatMap(({ report }) => report?.jobs?.rows ?? []);
  const rows = [...(status.jobs?.rows ?? []), ...driven].filter(isRequested);
  return rows.length === 0 ? status : { ...status, jobs: { rows } };
}
