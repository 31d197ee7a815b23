import type { RestoreCalls } from '../core/backup/restore-calls.js';
import { explainMissingMethod } from '../core/features.js';
import { formatAddress } from '../stdx/address.js';
import type { Connection } from './connection.js';
import { versionToBytes } from './wire/version-bytes.js';

/** Implements RestoreCalls over kv.v1.Restore, whose codecs are loaded at the first call. */
export function grpcRestoreCalls(caller: Pick<Connection, 'target' | 'unary'>): RestoreCalls {
  const explain = (error: unknown): never => {
    throw explainMissingMethod(error, formatAddress(caller.target), 'backup');
  };
  return {
    mark: async (mark, timeoutMs) => {
      const { RestoreService } = await import('../generated/kv/v1/restore.js');
      return await caller.unary(RestoreService.markRestore, mark, timeoutMs).catch(explain);
    },
    change: async (change, timeoutMs) => {
      const { RestoreService } = await import('../generated/kv/v1/restore.js');
      return await caller
        .unary(RestoreService.changeRestore, change, timeoutMs)
        .catch((error: unknown) => {
          throw explainMissingMethod(error, formatAddress(caller.target), 'restoreShares');
        });
    },
    load: async (batch, timeoutMs) => {
      const { LOAD_METHOD } = await import('./wire/load-message.js');
      const request = { ...batch, version: versionToBytes(batch.version) };
      await caller.unary(LOAD_METHOD, request, timeoutMs).catch(explain);
    },
  };
}
