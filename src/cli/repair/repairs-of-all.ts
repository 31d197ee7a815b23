import type { KvClient } from '../../client/client.js';
import type { StatusView } from '../../core/views/status-views.js';
import { queryNodes } from '../each-node.js';
import type { FoundRepair, KnownRepairs } from './known-repairs.js';

/** The repairs reported by all reachable nodes. */
export interface FoundRepairs extends KnownRepairs {
  readonly status: StatusView;
}

/** Fetches one repair or all repairs from every node, newest first. */
export async function repairsOfAll(
  client: KvClient,
  id: string | undefined,
): Promise<FoundRepairs> {
  const { status, responses, missing } = await queryNodes(
    client,
    undefined,
    async ({ endpoint }) => {
      const { jobs } = await client.repair(endpoint, { action: 'jobs', job: id });
      return jobs.map((job): FoundRepair => ({ endpoint, job }));
    },
  );
  const found = responses.flat();
  return { status, found: found.sort((a, b) => b.job.startedAtMs - a.job.startedAtMs), missing };
}
