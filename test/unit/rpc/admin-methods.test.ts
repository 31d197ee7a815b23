import { expect, it } from 'vitest';
import type { DerivedCalls } from '../../../src/rpc/admin-methods.js';
import { GrpcAdminCalls } from '../../../src/rpc/grpc-admin-calls.js';

type Call = (admin: DerivedCalls) => Promise<unknown>;

const COMMIT = { change: { action: 'commit' }, checks: 'strict', commit: true } as const;
const COMPACT = { kind: 'compact', action: 'start', range: undefined } as const;

it.each<[string, 'resent' | 'sent once', Call]>([
  ['a status request', 'resent', (admin) => admin.status(1)],
  ['a repair plan', 'resent', (admin) => admin.repair({ action: 'plan', scope: {} }, 1)],
  ['a repair', 'sent once', (admin) => admin.repair({ action: 'start', scope: {} }, 1)],
  ['a compaction', 'resent', (admin) => admin.storageJob(COMPACT, 1)],
  ['a hints action', 'sent once', (admin) => admin.hints('purge', 'n2', 1)],
  ['a dry run', 'resent', (admin) => admin.changeTopology({ ...COMMIT, dryRun: true }, 1)],
  ['a commit', 'sent once', (admin) => admin.changeTopology({ ...COMMIT, dryRun: false }, 1)],
  ['a backup status request', 'resent', (admin) => admin.backup({ action: 'status' }, 1)],
  ['a backup change', 'sent once', (admin) => admin.backup({ action: 'unschedule' }, 1)],
  ['an empty audit change', 'resent', (admin) => admin.changeAudit({}, 1)],
  ['an audit change', 'sent once', (admin) => admin.changeAudit({ keys: 'plain' }, 1)],
])('%s is %s if its response is lost', async (_, expected, call) => {
  const admin = new GrpcAdminCalls({
    target: { host: 'n1', port: 1 },
    unary: () => Promise.reject(new Error('resent')),
    mutate: () => Promise.reject(new Error('sent once')),
    watch: () => expect.unreachable(),
  });
  await expect(call(admin)).rejects.toThrow(expected);
});
