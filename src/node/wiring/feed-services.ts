import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import { feedIds } from '../../core/feed/feed-state.js';
import { LIMITS } from '../../core/limits.js';
import type { ClientLoadMonitor } from '../../pacing/client-load-monitor.js';
import { FeedCoordinator } from '../feed/feed-coordinator.js';
import { FeedPace } from '../feed/feed-pace.js';
import { NoteHandover } from '../feed/note-handover.js';
import { NoteReplica } from '../feed/note-replica.js';
import { NoteTrimmer } from '../feed/note-trimmer.js';
import { PartialCopies } from '../feed/partial-copies.js';
import { joinedView } from '../joined-view.js';
import type { Recovery } from '../repair/recovery.js';
import type { ScanCoordinator } from '../scan/scan-coordinator.js';
import type { NodeContext } from '../services.js';
import type { DataServices } from './data-services.js';
import type { OpenedNode } from './open-node.js';

/** The change feed: this node's notes, and the consumers that it coordinates. */
export interface FeedServices {
  readonly replica: NoteReplica;
  readonly upkeep: { start(): void };
  readonly coordinator: FeedCoordinator;
  readonly partialCopies: PartialCopies;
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
  const partialCopies = new PartialCopies({ ...node, store, scans });
  return {
    replica,
    upkeep: upkeepOf(node, notes, partialCopies),
    partialCopies,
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

/** Trims and hands over nothing until a feed is on, or one has left notes behind. */
function upkeepOf(
  node: NodeContext,
  notes: OpenedNode['notes'],
  partialCopies: PartialCopies,
): FeedServices['upkeep'] {
  const { metadata, tasks } = node;
  const log = node.log.child('feed');
  const trimmer = new NoteTrimmer({ ...node, notes });
  const handover = new NoteHandover({ ...node, notes });
  let isRunning = false;
  const review = (): void => {
    const feeds = feedIds(joinedView(metadata).metadata.namespaces);
    if (isRunning || feeds.size + notes.sizes().size === 0) return;
    isRunning = true;
    tasks.repeat('note trimming', {
      turn: () => trimmer.trimAll(),
      restMs: FEED_LIMITS.trimEveryMs,
      onError: (error) => log.warn('could not trim the change feed; will retry', { error }),
    });
    tasks.repeat('note handover', {
      turn: () => handover.handOverAll(),
      restMs: LIMITS.planPollMs,
      onError: (error) => log.warn('could not hand over the change feed; will retry', { error }),
    });
  };
  return {
    start: () => {
      partialCopies.start();
      metadata.subscribe(review);
      review();
    },
  };
}
