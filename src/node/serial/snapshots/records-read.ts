import type { SlotRun } from '../../../core/repair/slot-map.js';
import { partitionOf, slotOf, tokenOf } from '../../../core/ring/token.js';
import { coversKey } from '../../../core/serial/lock-table.js';
import { higherOf, isAbove } from '../../../core/serial/paxos-rules.js';
import type { RecordsQuery, RecordsReply } from '../../../core/serial/snapshot-messages.js';
import type { DataKey } from '../../../core/version/data-key.js';
import type { RecordHead, StoredRecord } from '../../../core/version/record.js';
import type { Version } from '../../../core/version/version.js';
import {
  checkServed,
  type PastRecords,
  type ReadOutcome,
  type Store,
} from '../../../store/api/access.js';
import { HEAD_BYTES, headOf } from '../../../store/api/format.js';
import type { OperationContext } from '../../routing/operation-context.js';
import type { Registers } from '../paxos/registers.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import type { Seal } from './seal.js';
import { SNAPSHOT_LIMITS } from './snapshot-limits.js';
import { unfinishedWrites } from './unfinished-writes.js';

export interface RecordsReadParts {
  readonly context: Pick<OperationContext, 'expiry'>;
  readonly store: Store;
  readonly registers: Registers;
  readonly recovery: {
    hasLostKey(namespace: number, token: number): boolean;
    hasLost(namespace: number, runs: readonly SlotRun[]): boolean;
  };
  readonly heal: (copy: DataKey) => void;
}

interface RecordsTask {
  readonly namespace: number;
  readonly query: RecordsQuery;
  readonly past?: PastRecords;
  readonly seal?: Seal | undefined;
}

type Found = StoredRecord | RecordHead | 'corrupt' | undefined;

/**
 * Answers a query from the local replica. It lists the unfinished writes first, so one that is
 * committed meanwhile shows in the list or in the records.
 * @throws KvError
 */
export async function readRecords(
  parts: RecordsReadParts,
  task: RecordsTask,
): Promise<RecordsReply> {
  const { store, registers, recovery } = parts;
  const { namespace, query, seal } = task;
  const places = query.keys.map(({ key }) => ({ namespace, token: tokenOf(key), key }));
  const pending: RecordsReply['pending'][number][] = [];
  const refused: number[] = [];
  for (const [at, { token, key }] of places.entries()) {
    const register = registers.find({ namespace, partition: partitionOf(key) });
    if (recovery.hasLostKey(namespace, token) || register?.damagedBelow !== undefined)
      refused.push(at);
    else if (seal !== undefined) {
      if (seal.refusesKey(token, key)) refused.push(at);
    } else if (register !== undefined) {
      let version: Version | undefined;
      for (const write of unfinishedWrites(register, query.cutMs ?? Infinity))
        if (coversKey(write, key) && (write.decider !== undefined || query.content !== 'intents'))
          version = higherOf(write.version, version);
      if (version !== undefined) pending.push({ at, version });
    }
  }
  // Each start of the node has its own counts.
  const skips = (store.openedSequence() % 2 ** 16) * 2 ** 32 + (registers.skips >>> 0);
  const records: RecordsReply['records'][number][] = [];
  let count = query.content === 'intents' ? places.length : 0;
  let sizeBytes = 0;
  let highestMs = 0;
  while (count < places.length && sizeBytes < SNAPSHOT_LIMITS.query.bytes) {
    const some = places.slice(count, count + SERIAL_LIMITS.readKeys);
    const reads = some.map((place, i) => newerOf(parts, task, { place, at: count + i }));
    for (const [i, found] of (await Promise.all(reads)).entries()) {
      if (sizeBytes >= SNAPSHOT_LIMITS.query.bytes) break;
      const at = count++;
      const watermarkMs = store.watermarks.ofSlot(namespace, slotOf(some[i]!.token));
      highestMs = Math.max(highestMs, watermarkMs);
      if (found === 'corrupt') refused.push(at);
      else if (found !== undefined) {
        const bytes = bytesOf(found, query);
        records.push({ at, bytes, length: found.encodedBytes, watermarkMs });
        sizeBytes += bytes.length;
      }
    }
  }
  return { kind: 'records', count, records, pending, refused, skips, watermarkMs: highestMs };
}

/** Returns a key's record if it is newer than the one that the sender knows. */
async function newerOf(
  { store, heal }: RecordsReadParts,
  { query, past }: RecordsTask,
  { place, at }: { readonly place: DataKey; readonly at: number },
): Promise<Found> {
  const { known } = query.keys[at]!;
  const read = (wantsValue: boolean): Promise<ReadOutcome<RecordHead>> =>
    new Promise((done) => (wantsValue ? store.read(place, done) : store.readHead(place, done)));
  const isNewer = (one: RecordHead): boolean => isAbove(one.version, known);
  const wantsValue = query.content === 'values';
  let outcome = await read(wantsValue && known === undefined);
  if (wantsValue && known !== undefined && outcome.kind === 'found' && isNewer(outcome.record))
    outcome = await read(true);
  checkServed(outcome);
  if (past?.isAtCut(outcome.kind === 'found' ? outcome.record : undefined) === false)
    outcome = await new Promise((done) => past.readHead(place, done));
  checkServed(outcome);
  if (outcome.kind === 'found') return isNewer(outcome.record) ? outcome.record : undefined;
  if (outcome.kind !== 'corrupt') return undefined;
  heal(place);
  return 'corrupt';
}

function bytesOf(record: StoredRecord | RecordHead, { content }: RecordsQuery): Uint8Array {
  if (!('encoded' in record)) return record.header;
  const isWhole = content === 'values' || record.encodedBytes <= HEAD_BYTES;
  return isWhole ? record.encoded : headOf(record.encoded);
}
