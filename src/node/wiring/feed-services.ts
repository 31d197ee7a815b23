import type { ClientLoadMonitor } from '../../pacing/client-load-monitor.js';
import { FeedCoordinator } from '../feed/feed-coordinator.js';
import { FeedPace } from '../feed/feed-pace.js';
import { NoteReplica } from '../feed/note-replica.js';
import { NoteUpkeep } from '../feed/note-upkeep.js';
import type { Recovery } from '../repair/recovery.js';
import type { ScanCoordinator } from '../scan/scan-coordinator.js';
import type { NodeContext } from '../services.js';
import type { DataServices } from './data-services.js';
import type { OpenedNode } from './open-node.js';

/** The change feed: this node's notes, and the consumers that it coordinates. */
export interface FeedServices {
  readonly replica: NoteReplica;
  readonly upkeep: NoteUpkeep;
  readonly coordinator: FeedCoordinator;
}

interface FeedParts {
  readonly loadMonitor: ClientLoadMonitor;
  readonly data: DataServices;
  readonly recovery: Recovery;
  readonly scans: ScanCoordinator;
}

/** Creates the services of the change feed. From here on, the store notes its changes. */
export function wireFeed(
  node: NodeContext,
  { store, notes, hlc, expiry }: OpenedNode,
  { data, recovery, scans, loadMonitor }: FeedParts,
): FeedServices {
  const { serial } = data;
  const { context } = data.coordinator;
  const pace = new FeedPace({ ...node, utilisation: () => loadMonitor.utilisationBesideFeeds() });
  const replica = new NoteReplica({ ...node, notes, pace, recovery, serial });
  notes.start(store, replica);
  return {
    replica,
    upkeep: new NoteUpkeep({ ...node, log: node.log.child('feed'), notes }),
    coordinator: new FeedCoordinator({
      ...node,
      hlc,
      expiry,
      context,
      serial,
      scans,
      local: replica,
      pace,
    }),
  };
}
