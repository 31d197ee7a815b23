import type { KvClient } from '../../client/client.js';
import { KvError } from '../../core/errors.js';
import { isActive, type CleanupKind } from '../../core/views/job-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { CLEANUP_RUNS_ALONE, endedCleanup } from '../../wording/cleanup-job.js';
import { queryEach } from '../each-node.js';
import {
  detachedFrom,
  progressDisplay,
  type FoundJob,
  type JobCall,
  type JobDriver,
} from './found-job.js';
import { pollJob } from './poll-job.js';

/** Returns the driver for the ids `cleanup-NODE` or `drop-NODE`. A node with nothing to free is done. */
export function cleanupDriver(kind: CleanupKind): JobDriver {
  const ask = async (client: KvClient, status: StatusView, id: string): Promise<FoundJob> => {
    const name = id.slice(kind.length + 1);
    const { responses } = await queryEach({ among: status.nodes, name }, ({ endpoint }) =>
      client.askNode(endpoint, (node, ms) => node.storage(ms)),
    );
    const { node = name, cleanups } = responses[0] ?? {};
    const known = [...(cleanups?.rows ?? []), ...(cleanups?.ended ?? [])];
    const progress = known.find((one) => one.kind === kind) ?? endedCleanup(kind, node);
    return { cluster: status.cluster, viewedFrom: node, progress, result: {}, text: () => '' };
  };
  const find = async ({ client, id }: JobCall): Promise<FoundJob> =>
    await ask(client, await client.status(), id);
  return {
    find,
    follow: (call) => {
      let status: StatusView | undefined;
      return pollJob<FoundJob>(call, {
        look: async (client, learn) => {
          if (status === undefined) learn((status = await client.status()));
          return await ask(client, status, call.id);
        },
        isActive: ({ progress }) => isActive(progress),
        display: progressDisplay(call.command),
        detached: detachedFrom(call.id, call.id),
      });
    },
    cancel: async (call) => {
      const found = await find(call);
      if (!isActive(found.progress)) return found;
      throw new KvError('KV_USAGE', `${call.id} cannot be cancelled: ${CLEANUP_RUNS_ALONE}`, {
        hints: [`kv job watch ${call.id}`],
      });
    },
    noPause: CLEANUP_RUNS_ALONE,
  };
}
