import { decodeRestoredId } from '../../core/backup/restored-id.js';
import { badUsage } from '../../core/errors.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import { tokenOf } from '../../core/ring/token.js';
import type { KeyValue } from '../../core/serial/serial-messages.js';
import { encodeReceipt, STATE_KIND, stateKey } from '../../core/serial/state-format.js';
import { isStorableKey, encodeDataKey } from '../../core/version/data-key.js';
import type { OperationContext } from '../routing/operation-context.js';
import { isUserId } from '../serial/receipts/receipts.js';
import { votersOf } from '../serial/paxos/voters.js';
import { OwnerCalls } from './owner-calls.js';

/**
 * Stores the receipts of users' ids on their owners, as a handover does. Every ballot reads a quorum,
 * so that needs no decision. A newer receipt of the same id stays. @throws KvError
 */
export async function writeRestoredIds(
  context: OperationContext,
  { namespace, ids }: { readonly namespace: Namespace; readonly ids: readonly Uint8Array[] },
  remainingMs: number,
): Promise<void> {
  const plans = context.plans();
  const shares = new Map<NodeId, KeyValue[]>();
  const quorums = ids.map((bytes) => {
    const { address, entry } = entryOf(namespace, bytes);
    const voters = votersOf(plans, address);
    for (const { nodeId } of voters.plan.replicas)
      if (shares.get(nodeId)?.push(entry) === undefined) shares.set(nodeId, [entry]);
    return voters;
  });
  const calls = new OwnerCalls(context, namespace, remainingMs);
  await Promise.all(
    [...shares].map(([nodeId, entries]) => calls.send(nodeId, { kind: 'adopt', entries }, 'done')),
  );
  for (const voters of quorums) calls.requireQuorum(voters, 'stored');
}

function entryOf({ id: namespace, mode }: Namespace, bytes: Uint8Array) {
  const restored = mode === 'serial' ? decodeRestoredId(bytes) : undefined;
  const refusal = "an id must be that of a user's write in a serial namespace";
  if (restored === undefined || !isUserId(restored.receipt.id)) throw badUsage(refusal);
  const { partition, receipt } = restored;
  const address = { namespace, token: tokenOf(partition), partition };
  if (!isStorableKey(encodeDataKey({ key: partition, ...address }))) throw badUsage(refusal);
  const key = stateKey(STATE_KIND.receipt, address, receipt.id);
  return { address, entry: { key, value: encodeReceipt(key, receipt) } };
}
