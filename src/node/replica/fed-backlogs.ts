import type { DataRequest } from '../../core/messages.js';
import type { FedBacklog } from '../../core/pace-limits.js';
import { tokenOf } from '../../core/ring/token.js';
import { proposedIn } from '../../core/serial/serial-messages.js';
import { decodeSiblingWrite } from '../../core/siblings/set-codec.js';
import { expiryOfRecord, isTombstoneRecord } from '../../core/version/record-codec.js';
import type { RecordHead } from '../../core/version/record.js';
import type { RecordFate, WriteSpacing } from '../../env/background.js';
import type { ReadOutcome } from '../../store/api/access.js';
import type { AssigningStore } from './assign-dot.js';

interface Lookup {
  readonly gate: WriteSpacing;
  readonly store: Pick<AssigningStore, 'readHead'>;
  readonly wallMs: number;
  readonly deadlineMs: number;
}

/** Returns the backlogs under pressure that a request adds to. Hints and repairs add to none. */
export async function fedBacklogs(
  { gate, store, wallMs, deadlineMs }: Lookup,
  request: DataRequest,
): Promise<readonly FedBacklog[]> {
  const fed = new Set<FedBacklog>();
  const { namespace } = request;
  for (const { key, fate } of writesOf(request, wallMs)) {
    const backlogs = gate.backlogsOf(fate);
    if (backlogs.every((backlog) => fed.has(backlog))) continue;
    const held = await new Promise<ReadOutcome<RecordHead>>((resolve) => {
      store.readHead({ namespace, token: tokenOf(key), key, deadlineMs }, resolve);
    });
    // A failed read counts as no record. The write itself meets the failure, and reports it.
    const before = held.kind === 'found' ? gate.backlogsOf(held.record) : [];
    for (const backlog of backlogs) if (!before.includes(backlog)) fed.add(backlog);
  }
  return [...fed];
}

function writesOf(request: DataRequest, wallMs: number): { key: Uint8Array; fate: RecordFate }[] {
  const { key } = request;
  if (request.kind === 'write' && request.background !== true && !request.repair)
    return [{ key, fate: fateOf(request.record) }];
  const proposal = request.kind === 'serial' ? proposedIn(request.body) : undefined;
  if (proposal !== undefined)
    return proposal.records.map((one) => ({ key: one.key, fate: fateOf(one.value) }));
  if (request.kind !== 'assign') return [];
  const write = decodeSiblingWrite(request.write);
  if (write === undefined) return [];
  const expiresAtMs = request.expiresAtMs ?? wallMs + (write.ttlMs ?? Infinity);
  return [{ key, fate: { tombstone: write.value === undefined, expiresAtMs } }];
}

function fateOf(record: Uint8Array): RecordFate {
  return { tombstone: isTombstoneRecord(record), expiresAtMs: expiryOfRecord(record) };
}
