import { mapped } from '../../stdx/filled.js';
import { oneShape } from '../../stdx/keep-shapes.js';
import type { ClusterSettings } from '../settings.js';
import type { ClusterMetadata, Namespace } from './cluster-metadata.js';

const shapedState = oneShape<ClusterMetadata>(() => ({
  epoch: undefined,
  clusterId: undefined,
  clusterName: undefined,
  minFormat: undefined,
  members: undefined,
  voters: undefined,
  opened: undefined,
  initialNodes: undefined,
  settings: undefined,
  namespaces: undefined,
  placementEpoch: undefined,
  staged: undefined,
  plan: undefined,
  recoveries: undefined,
  maintenance: undefined,
  streamBytesPerSecond: undefined,
  healing: undefined,
  ended: undefined,
  security: undefined,
  backup: undefined,
}));

const shapedSettings = oneShape<ClusterSettings>(() => ({
  valueBytesMax: undefined,
  defaultReplicationFactor: undefined,
  clockSkewMaxMs: undefined,
  clockSkewWarnMs: undefined,
  hintWindowMs: undefined,
  hintTargetBytes: undefined,
  hintTotalBytes: undefined,
  graceMs: undefined,
  chosen: undefined,
  graceChange: undefined,
}));

const shapedNamespace = oneShape<Namespace>(() => ({
  id: undefined,
  name: undefined,
  mode: undefined,
  home: undefined,
  replication: undefined,
  defaultTtlMs: undefined,
  defaultLevel: undefined,
  limit: undefined,
  keyLimit: undefined,
  compression: undefined,
  changesMs: undefined,
  changesBytes: undefined,
  isDerived: undefined,
  restore: undefined,
  feed: undefined,
}));

/**
 * Gives the parts that every request reads the same shapes in each epoch. A spread makes a new shape,
 * at which V8 would discard most of the request path's code. Unchanged parts stay the same objects.
 */
export function inOneShape(state: ClusterMetadata): ClusterMetadata {
  const shaped = mapped(state.namespaces, (namespace) => once(shapedNamespace, namespace));
  const isSame = shaped.every((namespace, i) => namespace === state.namespaces[i]);
  const namespaces = isSame ? state.namespaces : shaped;
  return shapedState({ ...state, namespaces, settings: once(shapedSettings, state.settings) });
}

const copies = new WeakSet<object>();

function once<T extends object>(copyOf: (part: T) => T, part: T): T {
  const copy = copies.has(part) ? part : copyOf(part);
  copies.add(copy);
  return copy;
}
