import { KvError } from '../core/errors.js';
import type { ClusterView } from '../core/metadata/cluster-view.js';
import type { MetadataService } from './services.js';

/** The error for a request that arrives before the node has any metadata. */
export function notJoined(): KvError {
  return new KvError('KV_NOT_READY', 'the node has not joined its cluster yet');
}

/** Returns the node's current view of its cluster. @throws KvError KV_NOT_READY */
export function joinedView(metadata: Pick<MetadataService, 'current'>): ClusterView {
  const view = metadata.current();
  if (view === undefined) throw notJoined();
  return view;
}
