import { KvError } from '../errors.js';
import { LIMITS } from '../limits.js';
import type { ClusterMetadata } from './cluster-metadata.js';

type FormingCluster = Pick<ClusterMetadata, 'members' | 'opened' | 'initialNodes'>;

/** Returns how many more nodes must join before the cluster accepts its first write. */
export function missingNodes(state: FormingCluster): number {
  return Math.max(0, (state.initialNodes ?? 0) - joinedNodes(state));
}

/** Returns why a new cluster refuses writes, or undefined if it waits for no node. */
export function awaitingNodes(state: FormingCluster): KvError | undefined {
  if (missingNodes(state) === 0) return undefined;
  const joined = joinedNodes(state);
  const wanted = state.initialNodes;
  return new KvError(
    'KV_UNAVAILABLE',
    `the new cluster has ${joined} of ${wanted} nodes, and accepts writes once all have joined; if ${wanted} is wrong, restart any node with the right --initial-nodes`,
    { hints: [`kv status --until healthy --nodes ${wanted}`] },
  );
}

/** Whether setting the initial nodes to `count` would change how many nodes a new cluster lacks. */
export function changesWait(state: FormingCluster, count: number): boolean {
  return !state.opened && missingNodes(state) !== missingNodes({ ...state, initialNodes: count });
}

/** Sets the number of nodes to wait for. @throws KvError KV_EPOCH_CHANGED, KV_CONFIG_INVALID */
export function awaitNodes(state: ClusterMetadata, count: number): ClusterMetadata {
  if (state.opened) throw alreadyOpen();
  if (!Number.isInteger(count) || count < 1 || count > LIMITS.initialNodesMax)
    throw new KvError(
      'KV_CONFIG_INVALID',
      `a cluster can wait for 1 to ${LIMITS.initialNodesMax} nodes, not ${count}`,
    );
  return { ...state, initialNodes: count };
}

/**
 * Opens the cluster for data. Every first write proposes this entry, so no coordinator can skip
 * the wait.
 * @throws KvError KV_EPOCH_CHANGED, KV_UNAVAILABLE
 */
export function openCluster(state: ClusterMetadata): ClusterMetadata {
  if (state.opened) throw alreadyOpen();
  const refusal = awaitingNodes(state);
  if (refusal !== undefined) throw refusal;
  const { initialNodes: _initialNodes, ...rest } = state;
  return { ...rest, opened: true };
}

function joinedNodes({ members }: FormingCluster): number {
  return members.filter(({ state }) => state === 'normal').length;
}

function alreadyOpen(): KvError {
  return new KvError('KV_EPOCH_CHANGED', 'the cluster is already open');
}
