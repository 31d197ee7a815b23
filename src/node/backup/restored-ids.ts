import { decodeRestoredId } from '../../core/backup/restored-id.js';
import { badUsage, KvError } from '../../core/errors.js';
import type { DataReply } from '../../core/messages.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import { tokenOf } from '../../core/ring/token.js';
import type { KeyValue } from '../../core/serial/serial-messages.js';
import { encodeReceipt, STATE_KIND, stateKey } from '../../core/serial/state-format.js';
import { isStorableKey, encodeDataKey } from '../../core/version/data-key.js';
import type { OperationContext } from '../routing/operation-context.js';
import { isUserId } from '../serial/receipts.js';
import { noteOf } from '../serial/round.js';
import { votersOf } from '../serial/voters.js';

const NO_KEY = new Uint8Array(0);

/**
 * Stores the receipts of users' ids on their owners, as a handover does. Every ballot reads a quorum,
 * so that needs no decision. A newer receipt of the same id stays. @throws KvError
 */
export async function writeRestoredIds(
  { plans: currentPlans, router }: OperationContext,
  { namespace, ids }: { readonly namespace: Namespace; readonly ids: readonly Uint8Array[] },
  remainingMs: number,
): Promise<void> {
  const plans = currentPlans();
  const shares = new Map<NodeId, KeyValue[]>();
  const quorums = ids.map((bytes) => {
    const { address, entry } = entryOf(namespace, bytes);
    const voters = votersOf(plans, address);
    for (const { nodeId } of voters.plan.replicas)
      if (shares.get(nodeId)?.push(entry) === undefined) shares.set(nodeId, [entry]);
    return voters;
  });
  const epoch = plans?.view.metadata.epoch ?? 0;
  const failures = new Map<NodeId, string>();
  await Promise.all(
    [...shares].map(async ([nodeId, entries]) => {
      const body = { kind: 'adopt', entries } as const;
      const request = {
        kind: 'serial',
        epoch,
        namespace: namespace.id,
        key: NO_KEY,
        body,
      } as const;
      const reply =
        router.livenessOf(nodeId).state === 'down'
          ? undefined
          : await new Promise<DataReply>((done) =>
              router.send(nodeId, { request, remainingMs }, done),
            );
      if (reply?.kind !== 'serial')
        failures.set(nodeId, `${router.nameOf(nodeId)}: ${reply ? noteOf(reply) : 'down'}`);
    }),
  );
  for (const { plan, isQuorum } of quorums)
    if (!isQuorum((replica) => !failures.has(plan.replicas[replica]!.nodeId))) {
      const notes = plan.replicas.flatMap(({ nodeId }) => failures.get(nodeId) ?? []);
      const message = `no quorum has stored the ids of ${namespace.name} (${notes.join('; ')})`;
      throw new KvError('KV_UNAVAILABLE', message);
    }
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
