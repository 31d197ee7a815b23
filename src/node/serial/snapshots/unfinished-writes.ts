import {
  decodeLockTable,
  pendingWriteOf,
  type PendingWrite,
} from '../../../core/serial/lock-table.js';
import { versionOfRecord } from '../../../core/version/record-codec.js';
import type { Register } from '../paxos/registers.js';

/** A write that may be decided, but is not among a replica's records. */
export interface UnfinishedWrite extends PendingWrite {
  /** Set for an intent's write. Its record gets a higher version than `version`. */
  readonly decider?: Uint8Array | undefined;
}

/** Lists the writes of a replica's last vote that may get a version up to the cut. */
export function unfinishedWrites(
  { open, lastLockTable }: Pick<Register, 'open' | 'lastLockTable'>,
  cutMs: number,
): readonly UnfinishedWrite[] {
  const writes: UnfinishedWrite[] = [];
  for (const { key, value } of open?.proposal.records ?? [])
    writes.push({ key, to: undefined, version: versionOfRecord(value) });
  for (const { writes: finals, version, decider } of decodeLockTable(lastLockTable).intents)
    for (const final of finals) writes.push({ decider, ...pendingWriteOf(final, version) });
  return writes.filter(({ version }) => version.ms <= cutMs);
}
