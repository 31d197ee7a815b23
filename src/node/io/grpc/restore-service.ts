import type { RestoreCalls } from '../../../core/backup/restore-calls.js';
import { KvError } from '../../../core/errors.js';
import { RestoreService, type RestoreServer } from '../../../generated/kv/v1/restore.js';
import { versionFromBytes } from '../../../rpc/wire/version-bytes.js';
import { unary } from './admin-methods.js';
import type { ClientServiceEnv } from './client-env.js';

/** Adds kv.v1.Restore to the client port. */
export function addRestoreService(env: ClientServiceEnv): void {
  const calls = (): RestoreCalls => {
    const { restore } = env.facade.admin;
    if (restore === undefined) throw new KvError('KV_USAGE', 'this node does not serve restores');
    return restore;
  };
  env.listener.server.addService(RestoreService, {
    markRestore: unary(env, async (mark, ms) => await calls().mark(mark, ms)),
    changeRestore: unary(env, async (change, ms, by) => await calls().change(change, ms, by)),
    loadRecords: unary(env, async (batch, ms) => {
      const version = versionFromBytes(batch.version);
      if (version === undefined) throw new KvError('KV_USAGE', 'a version must have 16 bytes');
      await calls().load({ ...batch, version }, ms);
      return {};
    }),
  } satisfies RestoreServer);
}
