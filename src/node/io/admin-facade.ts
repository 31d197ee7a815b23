import { KvError } from '../../core/errors.js';
import type { Clock } from '../../env/clock.js';
import { cpuProfile } from '../../server/process/cpu-profile.js';
import { PART_METHOD } from '../backup/part-messages.js';
import { nodeAdminCalls } from '../node-admin-calls.js';
import type { KvNode } from '../node.js';
import type { AuditCalls } from '../security/io/audit-calls.js';
import type { ClientFacade } from './grpc/client-facade.js';
import type { SlowRequests } from './slow-requests.js';

export interface AdminFacadeParts {
  readonly node: () => KvNode | undefined;
  readonly starting: () => KvError;
  readonly clock: Clock;
  readonly audit: AuditCalls;
  readonly slow: SlowRequests;
  readonly diagnostics: ClientFacade['admin']['diagnostics'];
}

/**
 * Builds the client port's admin API and scans. They fail with `starting` until the node exists.
 */
export function adminFacade(parts: AdminFacadeParts): Omit<ClientFacade, 'execute' | 'clusterId'> {
  const { node, starting, clock, audit, slow, diagnostics } = parts;
  const running = (): KvNode => {
    const found = node();
    if (found === undefined) throw starting();
    return found;
  };
  return {
    admin: {
      ...nodeAdminCalls(async (_, call) => await call(running()), clock),
      ...audit,
      diagnostics,
      slow: async (query) => slow.view(query),
      profile: cpuProfile,
      reportRouter: async (report) => {
        const reported = running().admin.reportRouter({ ...report, slow: undefined });
        slow.takeFrom(report);
        return { latencyTargetMs: slow.own.targetMs, ...reported };
      },
    },
    users: () => running().admin.users,
    scan: async (request, ms) => await running().scan(request, ms),
    lease: async (request, ms) => await running().snapshots.lease(request, ms),
    changes: async (request, ms, { reader }) => await running().changes(request, ms, reader),
    security: () => running().security,
    forward: async (name, call, ms) => {
      if (call.method === PART_METHOD)
        throw new KvError('KV_FORBIDDEN', 'only a node may send the steps of a backup');
      return await running().forwarder.forward(name, call, ms);
    },
  };
}
