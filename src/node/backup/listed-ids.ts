import type { IdsPage, IdsQuery } from '../../core/backup/restore-calls.js';
import { encodeRestoredId, type RestoredId } from '../../core/backup/restored-id.js';
import { badUsage, KvError } from '../../core/errors.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import { rangesWithin } from '../../core/rebalance/owner-ranges.js';
import type { SlotRun } from '../../core/repair/slot-map.js';
import { SLOT_COUNT, SLOT_SIZE, slotOf } from '../../core/ring/token.js';
import { isAbove } from '../../core/serial/paxos-rules.js';
import type { KeyValue } from '../../core/serial/serial-messages.js';
import { decodeReceipt, decodeStateKey } from '../../core/serial/state-format.js';
import { pause } from '../../env/pause.js';
import { byteText } from '../../stdx/byte-text.js';
import { compareBytes } from '../../stdx/bytes.js';
import { notJoined } from '../joined-view.js';
import type { OperationContext } from '../routing/operation-context.js';
import { isDamaged, isLostIds, isUserId } from '../serial/receipts/receipts.js';
import type { HandoverScope, StateHandover } from '../serial/handover/state-handover.js';
import { votersOf, type Voters } from '../serial/paxos/voters.js';
import { OwnerCalls } from './owner-calls.js';

/** Lists nothing. Its reply says whether the owner has lost data. */
const PROBE = { kind: 'list-open', runs: [], fenceMs: 0, after: undefined } as const;

export interface ListingParts {
  readonly context: OperationContext;
  readonly handover: (scope: HandoverScope) => StateHandover;
}

/**
 * Lists a page of users' ids from the range in which the query begins. It first finishes the range's
 * open proposals and intents. A quorum then has the receipt of every write that has applied.
 * @throws KvError
 */
export async function listIds(
  parts: ListingParts,
  query: IdsQuery,
  remainingMs: number,
): Promise<IdsPage> {
  const { context } = parts;
  const { run, voters } = firstRangeOf(context, query);
  const calls = new OwnerCalls(context, voters.namespace, remainingMs);
  const voterIds = voters.plan.replicas
    .filter((_, at) => voters.isVoter[at])
    .map((one) => one.nodeId);
  const after = query.after.length === 0 ? undefined : query.after;
  await Promise.all(
    voterIds.map(async (nodeId) => {
      const probe = await calls.send(nodeId, PROBE, 'open');
      if (probe !== undefined && probe.lostBelowMs > 0) calls.fail(nodeId, 'has lost data');
    }),
  );
  calls.requireQuorum(voters, 'listed');
  const partners = voterIds.filter((nodeId) => !calls.hasFailed(nodeId));
  if (after === undefined) await finishOpen(parts, voters, { runs: [run], partners });
  const request = { kind: 'list-receipts', run, after } as const;
  const pages = await Promise.all(partners.map((nodeId) => calls.send(nodeId, request, 'entries')));
  calls.requireQuorum(voters, 'listed');
  const [until] = pages.flatMap((page) => (page?.until ? [page.until] : [])).sort(compareBytes);
  const entries = pages
    .flatMap((page) => page?.entries ?? [])
    .filter(({ key }) => until === undefined || compareBytes(key, until) <= 0);
  const ids = newestIds(entries, context.clock.wallMs()).map(encodeRestoredId);
  return { ids, fromSlot: until ? run.from : run.to, after: until ?? new Uint8Array(0) };
}

/** Returns the first slots of a query that have the same owners. @throws KvError */
function firstRangeOf(
  context: OperationContext,
  { namespace: name, fromSlot, toSlot }: IdsQuery,
): { readonly run: SlotRun; readonly voters: Voters } {
  if (fromSlot >= toSlot || toSlot > SLOT_COUNT)
    throw badUsage(`a listing of ids needs a run of slots between 0 and ${SLOT_COUNT}`);
  const plans = context.plans();
  if (plans === undefined) throw notJoined();
  const namespace = namespaceNamed(plans.view.metadata.namespaces, name);
  if (namespace.mode !== 'serial') throw badUsage(`${name} has no ids, because it is not serial`);
  const token = fromSlot * SLOT_SIZE;
  const [range] = rangesWithin(plans.view, namespace, [{ start: token, end: token + 1 }]);
  // The last range wraps around the ring.
  const endSlot = range !== undefined && range.end > token ? slotOf(range.end) : SLOT_COUNT;
  return {
    run: { from: fromSlot, to: Math.min(toSlot, endSlot) },
    voters: votersOf(plans, { namespace: namespace.id, token }),
  };
}

/** Ends the intents and settles the proposals of a range, as a purge does. @throws KvError */
async function finishOpen(
  { context, handover }: ListingParts,
  { namespace, plan }: Voters,
  scope: Pick<HandoverScope, 'runs' | 'partners'>,
): Promise<void> {
  const isFinished = await handover({
    ...scope,
    epoch: plan.epoch,
    namespace: namespace.id,
    isWhole: false,
    isTransfer: false,
    isPurge: true,
    checkpoint: () => undefined,
    pause: (delayMs) => pause(context.clock, delayMs),
    pace: () => Promise.resolve(),
  }).finishOpen([]);
  if (!isFinished)
    throw new KvError('KV_UNAVAILABLE', `a transaction in ${namespace.name} could not be ended`);
}

/** Returns the newest receipt of each user's id, unless it has expired or is corrupt. */
function newestIds(entries: readonly KeyValue[], nowMs: number): readonly RestoredId[] {
  const newest = new Map<string, RestoredId>();
  for (const { key, value } of entries) {
    const address = decodeStateKey(key);
    if (address === undefined || !isUserId(address.id) || isLostIds(address.id)) continue;
    const receipt = decodeReceipt(key, value);
    if (receipt === undefined || isDamaged(receipt)) continue;
    if (isAbove(receipt.version, newest.get(byteText(key))?.receipt.version))
      newest.set(byteText(key), { partition: address.partition, receipt });
  }
  return [...newest.values()].filter(({ receipt }) => receipt.untilMs > nowMs);
}
