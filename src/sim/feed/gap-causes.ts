import type { ChangesPage } from '../../client/feed.js';
import { decodeFeedCursor, type FeedCursor } from '../../core/feed/feed-cursor.js';
import type { Member } from '../../core/metadata/cluster-metadata.js';
import type { Fault } from '../faults/fault.js';
import { newestViewOf } from '../newest-view.js';
import type { SimCluster } from '../sim-cluster.js';
import type { SimProcess } from '../sim-process.js';

/** What the simulator has seen of one cursor and its successors. Times are the scheduler's. */
export interface CursorLife {
  /** When the consumer asked for the first cursor, and that cursor. */
  readonly beganMs: number;
  readonly first: FeedCursor;
  /** The start of the last visit that caught up, or else `beganMs`. */
  readonly caughtUpMs: number;
}

/** Returns the life after a page that was used up, in a visit that began at `visitMs`. */
export function lifeAfter(
  life: CursorLife | undefined,
  { cursor, isCaughtUp }: ChangesPage,
  visitMs: number,
): CursorLife {
  if (life === undefined)
    return { beganMs: visitMs, first: decodeFeedCursor(cursor), caughtUpMs: visitMs };
  return isCaughtUp ? { ...life, caughtUpMs: visitMs } : life;
}

/** The faults that take notes from a node before its next start. */
const LOSSES: readonly Fault['kind'][] = ['lose-store', 'rot-tail', 'restore'];
/** These start a node on an old disk, which it may serve from until it is found out. */
const OLD_DISKS: readonly Fault['kind'][] = ['copy', 'rollback', 'clone'];
/** Allows for clocks that drift. */
const DRIFT_MS = 1_000;

/**
 * Decides whether a gap has a cause, from the faults that took effect before it and from the time
 * that the consumer was away. It ignores the marks of a cursor, which come from the code under test.
 */
export class GapCauses {
  readonly #cluster: SimCluster;
  readonly #namespace: string;
  /** The latest loss of each node. */
  readonly #lostMs = new Map<string, number>();
  readonly #jumps: { name: string; byMs: number; seenBy: SimProcess | undefined }[] = [];

  constructor(cluster: SimCluster, namespace: string) {
    this.#cluster = cluster;
    this.#namespace = namespace;
  }

  /** Records a fault that has just taken effect. */
  add(fault: Fault): void {
    if (fault.kind === 'clock-jump') {
      const run = this.#cluster.find(fault.machine);
      const seenBy = run?.isUp() === true ? run.process : undefined;
      this.#jumps.push({ name: fault.machine, byMs: Math.abs(fault.byMs), seenBy });
    }
    if (!('node' in fault)) return;
    if (OLD_DISKS.includes(fault.kind)) this.#lostMs.set(fault.node, Infinity);
    else if (LOSSES.includes(fault.kind) && this.#lostMs.get(fault.node) !== Infinity)
      this.#lostMs.set(fault.node, this.#cluster.scheduler.nowMs());
  }

  /** Whether two members may have lost notes of the cursor by now. No simulated quorum is smaller. */
  explains({ beganMs, first, caughtUpMs }: CursorLife): boolean {
    const state = newestViewOf(this.#cluster)?.metadata;
    const { feed, changesMs = 0 } =
      state?.namespaces.find(({ name }) => name === this.#namespace) ?? {};
    // Without a running node that knows the feed, nothing can be judged.
    if (state === undefined || feed === undefined) return true;
    const nowMs = this.#cluster.scheduler.nowMs();
    const keptMs = changesMs - DRIFT_MS;
    if (nowMs - caughtUpMs >= keptMs) return true;
    const hasLost = ({ name, state: own, joinedEpoch }: Member): boolean => {
      const start = first.members.find(({ member }) => member === joinedEpoch);
      if (start === undefined && joinedEpoch <= first.epoch) return false;
      // A member that did not reply when the feed began has notes that nobody can place.
      if (start !== undefined && start.position === undefined) return true;
      if (own === 'removed' && feed.handovers.every(({ member }) => member !== joinedEpoch))
        return true;
      const unseenMs = this.#unseenJumpsMs(name, state.settings.clockSkewMaxMs);
      if (unseenMs > 0 && nowMs - caughtUpMs + unseenMs >= keptMs) return true;
      // A later member is read from its first note, so any loss counts.
      const sinceMs = start === undefined ? 0 : beganMs;
      const losses = [this.#lostMs, this.#cluster.indexDiscardedMs];
      return losses.some((atMs) => (atMs.get(name) ?? -1) >= sinceMs);
    };
    const lost = state.members.filter(
      (one) => !feed.cancelled.includes(one.joinedEpoch) && hasLost(one),
    );
    // A consumer catches up without members that form no quorum. Its place on those grows old.
    return lost.length >= (nowMs - beganMs >= keptMs ? 1 : 2);
  }

  /** How much older a node may think its notes, after jumps that were small or before its start. */
  #unseenJumpsMs(node: string, skewMs: number): number {
    const process = this.#cluster.find(node)?.process;
    return this.#jumps
      .filter(({ name }) => name === node)
      .filter(({ byMs, seenBy }) => byMs <= skewMs || seenBy === undefined || seenBy !== process)
      .reduce((sum, { byMs }) => sum + byMs, 0);
  }
}
