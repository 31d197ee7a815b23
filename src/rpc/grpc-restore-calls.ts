import type { RestoreCalls } from '../core/backup/restore-calls.js';
import type { Connection } from './connection.js';
import { versionToBytes } from './wire/version-bytes.js';

/** Implements RestoreCalls over kv.v1.Restore, whose codecs are loaded at the first call. */
export function grpcRestoreCalls(caller: Pick<Connection, 'unary'>): RestoreCalls {
  return {
    mark: async (mark, timeoutMs) => {
      const { RestoreService } = await import('../generated/kv/v1/restore.js');
      return await caller.unary(RestoreService.markRestore, mark, timeoutMs);
    },
    change: async (change, timeoutMs) => {
      const { RestoreService } = await import('../generated/kv/v1/restore.js');
      return await caller.unary(RestoreService.changeRestore, change, timeoutMs);
    },
    load: async (batch, timeoutMs) => {
      const { LOAD_METHOD } = await import('./wire/load-message.js');
      const request = { ...batch, ids: batch.ids ?? [], version: versionToBytes(batch.version) };
      await caller.unary(LOAD_METHOD, request, timeoutMs);
    },
    listIds: async (query, timeoutMs) => {
      const { RestoreService } = await import('../generated/kv/v1/restore.js');
      return await caller.unary(RestoreService.listIds, query, timeoutMs);
    },
  };
}
