import type {
  StorageJobView,
  StorageView,
  TombstonesView,
} from '../../core/views/storage-views.js';
import type {
  StorageJobResponse,
  StorageResponse,
  TombstonesResponse,
} from '../../generated/kv/v1/admin.js';
import { logFromMessage } from './report-message.js';
import { required } from './required.js';
import { wordOf } from './words.js';

const kindOf = wordOf('flush', 'compact', 'verify');
const stateOf = wordOf('none', 'running', 'done', 'stopped', 'failed');
const heldByOf = wordOf('owner-away', 'not-repaired', 'grace');

/** Parses a `Storage` response. @throws BadFrame if it is invalid */
export function storageFromMessage(message: StorageResponse): StorageView {
  return {
    ...message,
    diskFreeBytes: message.diskFreeBytes,
    recovery: message.recovery,
    shards: message.shards.map((shard) => {
      const { writeAmplification, tombstoneShare } = shard;
      const scrub = required(shard.scrub);
      return {
        ...shard,
        writeAmplification,
        tombstoneShare,
        log: logFromMessage(shard.log),
        scrub: { ...scrub, endedAtMs: scrub.endedAtMs },
        rotten: shard.rotten ?? { rotten: 0, unhealed: 0 },
      };
    }),
    jobs: message.jobs.map(storageJobFromMessage),
  };
}

/** Parses a `Tombstones` response. @throws BadFrame if it is invalid */
export function tombstonesFromMessage(message: TombstonesResponse): TombstonesView {
  return {
    ...message,
    namespaces: message.namespaces.map(({ counted, ...namespace }) => ({
      ...namespace,
      isCounted: counted,
      oldestMs: namespace.oldestMs,
      ranges: namespace.ranges.map((range) => ({
        ...range,
        heldBy: heldByOf(range.heldBy),
        repairedAtMs: range.repairedAtMs,
      })),
    })),
  };
}

/** Parses a `StorageJob` response. @throws BadFrame if it is invalid */
export function storageJobFromMessage(message: StorageJobResponse): StorageJobView {
  const { kind, state, range, verdict } = message;
  return { ...message, kind: kindOf(kind), state: stateOf(state), range, verdict };
}
