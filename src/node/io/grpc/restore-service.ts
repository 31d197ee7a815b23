import { badUsage } from '../../../core/errors.js';
import { RestoreService, type RestoreServer } from '../../../generated/kv/v1/restore.js';
import { versionFromBytes } from '../../../rpc/wire/version-bytes.js';
import { unary } from '../../../server/grpc/unary-handler.js';
import type { ClientServiceEnv } from './client-facade.js';

/** Adds kv.v1.Restore to the client port. */
export function addRestoreService(env: ClientServiceEnv): void {
  const { restore } = env.facade.admin;
  env.listener.server.addService(RestoreService, {
    markRestore: unary(env, async (mark, ms) => await restore.mark(mark, ms)),
    changeRestore: unary(env, async (change, ms, by) => await restore.change(change, ms, by)),
    loadRecords: unary(env, async (batch, ms) => {
      const version = versionFromBytes(batch.version);
      if (version === undefined) throw badUsage('a version must have 16 bytes');
      await restore.load({ ...batch, version }, ms);
      return {};
    }),
    listIds: unary(env, async (query, ms) => await restore.listIds(query, ms)),
  } satisfies RestoreServer);
}
