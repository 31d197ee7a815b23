import type { KvClient } from '../../client/client.js';
import type { StatusView } from '../../core/views/status-views.js';
import { recordedJobs, type JobRecords } from '../../wording/job-progress.js';
import type { RingResponses } from '../ring/ring-snapshot.js';

export function recordsOf({ namespaces, described, status }: RingResponses): JobRecords {
  const { nodes, atMs } = status;
  return { namespaces: namespaces.namespaces, members: described.nodes, nodes, atMs };
}

/** Adds the jobs to the status of a node of 0.4.0, the only release that has restarts but omits them. */
export async function withRecordedJobs(client: KvClient, status: StatusView): Promise<StatusView> {
  if (status.nodes.find(({ viewing }) => viewing)?.report?.release !== '0.4.0') return status;
  const [described, namespaces] = await Promise.all([client.describe(), client.namespaces()]);
  const all = recordedJobs(recordsOf({ described, namespaces, status }));
  const rows = all.filter(({ state }) => state !== 'done');
  return rows.length === 0 ? status : { ...status, jobs: { rows } };
}
