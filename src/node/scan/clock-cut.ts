import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { tokenOf } from '../../core/ring/token.js';
import { within } from '../../env/within.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { notJoined } from '../joined-view.js';
import type { OperationContext } from '../routing/operation-context.js';

/** With this many keys for each member, an owner of an even share is missed once in e^16 times. */
const KEYS_PER_MEMBER = 16;

/**
 * Returns a millisecond that divides a namespace's earlier writes from its later ones, even if
 * clocks differ. It takes the highest hybrid clock of the owners, which covers every acknowledged
 * write, and moves all their clocks past it. An owner that does not reply in time is left out,
 * since a quorum write is on another too.
 */
export async function cutClocks(
  context: OperationContext,
  namespace: Namespace,
  remainingMs: number,
): Promise<number> {
  const { clock, hlc, router } = context;
  const view = context.plans()?.view;
  if (view === undefined) throw notJoined();
  const { epoch } = view.metadata;
  const owners = [...keyOfEachOwner(view, namespace)].filter(([id]) => router.isAlive(id));
  let highestMs = hlc.read().ms;
  // A read carries the hybrid clock in both directions, in every release.
  const exchange = ([nodeId, key]: readonly [NodeId, Uint8Array]): Promise<void> =>
    new Promise((resolve) => {
      const read = { epoch, namespace: namespace.id, key, stamp: hlc.read() };
      const request = { kind: 'read', mode: 'digest', ...read } as const;
      router.send(nodeId, { request, remainingMs }, (reply) => {
        if ('stamp' in reply) highestMs = Math.max(highestMs, reply.stamp.ms);
        resolve();
      });
    });
  await within(clock, remainingMs, Promise.all(owners.map(exchange)));
  const cutMs = highestMs;
  hlc.observe({ ms: cutMs + 1, logical: 0 });
  for (const owner of owners) void exchange(owner);
  return cutMs;
}

/**
 * Finds a key for each owner, because a replica answers only for keys that it owns. The keys need
 * not exist.
 */
function keyOfEachOwner(view: ClusterView, namespace: Namespace): Map<NodeId, Uint8Array> {
  const members = view.metadata.members.length;
  const keys = new Map<NodeId, Uint8Array>();
  for (let n = 0; n < KEYS_PER_MEMBER * members && keys.size < members; n++) {
    const key = utf8Encode(`clock ${n}`);
    for (const nodeId of view.ownersOf(namespace, tokenOf(key)).write) keys.set(nodeId, key);
  }
  return keys;
}
