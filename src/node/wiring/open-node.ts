import { unfinishedByNode } from '../../core/backup/restore-state.js';
import { compressedIds } from '../../core/metadata/namespaces.js';
import { STORE_LIMITS } from '../../core/store-limits.js';
import { unconfirmedClock } from '../../core/version/hlc.js';
import { rebuiltText } from '../../core/views/log-views.js';
import type { StorageOptions } from '../../env/storage.js';
import { TaskGroup } from '../../env/task-group.js';
import type { MeasuredEnv } from '../../measures/thread-sampler.js';
import { midSentence } from '../../stdx/wording.js';
import {
  DiskReserve,
  DurableHlc,
  ExpiryClock,
  type DroppedFrames,
  type HashTree,
  type NoteLog,
  type Store,
} from '../../store/api/access.js';
import { STORE_OPTIONS } from '../../store/api/format.js';
import {
  ClockLead,
  noteLateDamage,
  openStore,
  stallText,
  StallWatch,
} from '../../store/api/open.js';
import { comparingCause } from '../../wording/recovery-text.js';
import { EventLog } from '../readiness/event-log.js';
import { NodeReadiness } from '../readiness/node-readiness.js';
import { withScheduler } from './background-work.js';
import { LateBindings } from './late-bindings.js';
import type { NodeOptions } from './node-options.js';
import { openDirectory, type OpenedDirectory } from './open-directory.js';

/** The directory, store and clock, opened before the node services are created. */
export interface OpenedNode {
  readonly options: NodeOptions;
  readonly late: LateBindings;
  readonly directory: OpenedDirectory;
  readonly store: Store;
  readonly hashTree: HashTree;
  readonly notes: NoteLog;
  readonly reserve: DiskReserve;
  readonly hlc: DurableHlc;
  readonly expiry: ExpiryClock;
  readonly lead: ClockLead;
  readonly events: EventLog;
  readonly readiness: NodeReadiness;
  readonly tasks: TaskGroup;
  /**
   * Closes the store and unlocks the directory. A caller that started the clock must stop it first.
   */
  close(): Promise<void>;
}

/**
 * Opens the data directory and its store, leaving nothing open on failure.
 * @throws KvError if the directory or the store cannot be opened
 */
export async function openNode(given: NodeOptions): Promise<OpenedNode> {
  const late = new LateBindings();
  const env = withScheduler(given.env, () => late.ifWired?.loadMonitor);
  const options = { ...given, env };
  const hung = env.clock.after(STORE_LIMITS.diskStallMs, () =>
    env.log.error(`cannot start yet: ${stallText(env.disk)}`),
  );
  const directory = await openDirectory(env, options).finally(() => hung.cancel());
  const events = new EventLog(env.clock, env.log.child('events'), () => directory.name);
  const readiness = new NodeReadiness(events);
  const reserveBytes = options.diskReserveBytes ?? STORE_LIMITS.diskReserveBytes;
  const tasks = new TaskGroup(env.clock);
  const reserve = new DiskReserve({ env, events, tasks, reserveBytes });
  // The stall watch has its own group, so that it still runs while the node waits for its tasks.
  const stallTasks = new TaskGroup(env.clock);
  new StallWatch(env, readiness, stallTasks).start();
  try {
    const { store, hashTree, notes } = await openStore({
      env,
      readiness,
      refuses: reserve.refuse.bind(reserve),
      options: { ...storageOptionsOf(options, late), reserveBytes },
      cacheBytes: options.cacheBytes,
      treeCacheBytes: options.treeCacheBytes,
      isExpected: directory.plan.kind === 'member',
      isRolledBack: options.acceptRollback,
      acceptLoss:
        options.acceptLoss === true || options.acceptRollback === true
          ? (what): void => reportLoss(events, what)
          : undefined,
    });
    await reserve.start(store.engine.logUpkeep());
    const { rebuilt } = store.engine.logFigures();
    if (rebuilt !== undefined) reportRebuilt(events, rebuilt);
    await checkCopy({ options, directory, store, events });
    reportDroppedFrame(events, store.droppedFrames, directory);
    const { hlc, expiry, lead } = clocksOf(env, store, { events, late });
    const close = async (): Promise<void> => {
      stallTasks.abort();
      tasks.abort();
      await hashTree.stop();
      await store.close();
      await directory.close();
    };
    return {
      directory,
      options,
      late,
      store,
      reserve,
      hashTree,
      notes,
      hlc,
      expiry,
      lead,
      events,
      readiness,
      tasks,
      close,
    };
  } catch (error) {
    stallTasks.abort();
    tasks.abort();
    throw await noteLateDamage(env.disk, error).finally(() => directory.close());
  }
}

/**
 * Detects that the data directory is a copy. A copy cannot tell what its original has acknowledged
 * since, and the peers that saw it may be down. It therefore compares its data and metadata with
 * theirs before it counts towards a quorum.
 *
 * Even a majority of copies cannot vouch for each other: one original and an absent node may have
 * formed a quorum since. Only the operator knows that no original has run, and says so with
 * `--trust copy`. Peers still refuse a directory that is older than one that they have seen.
 */
async function checkCopy({
  options,
  directory: { starts, stored },
  store,
  events,
}: Pick<OpenedNode, 'options' | 'directory' | 'store' | 'events'>): Promise<void> {
  const dropped = store.droppedFrames;
  const birth = await options.directoryBirth?.();
  const members = stored.log.state?.members.filter(({ state }) => state !== 'removed') ?? [];
  const isCopy = starts.isCopy(birth) && members.length > 1 && options.acceptRollback !== true;
  if (isCopy) await dropped.noteCopy();
  await starts.noteBirth(birth, isCopy);
  // An accepted loss or rollback is a reason of its own to wait.
  if (!dropped.isCopy || store.lossMs() !== undefined || options.trust?.includes('copy') !== true)
    return;
  await starts.endAbstention();
  await dropped.trustCopy();
  const message = `this node ${comparingCause(true)}, and serves without comparing it: remove --trust copy before the next start`;
  events.emit({ kind: 'store', severity: 'warn', message });
}

function clocksOf(
  env: MeasuredEnv,
  store: Store,
  { events, late }: Pick<OpenedNode, 'events' | 'late'>,
): Pick<OpenedNode, 'hlc' | 'expiry' | 'lead'> {
  const { clock, buggify } = env;
  const { settings } = late;
  const clockOffsetMs = (): number | undefined => late.ifWired?.cluster.membership.clockOffsetMs();
  const commonWallMs = (): number | undefined => late.ifWired?.cluster.membership.commonWallMs();
  const hlc = new DurableHlc({
    clock,
    buggify,
    store,
    settings,
    clockOffsetMs,
    commonWallMs,
    hasPeers: () => late.ifWired?.cluster.membership.hasWitnesses() ?? true,
    mayCount: () =>
      late.ifWired?.cluster.membership.hasReadClock() === true &&
      (store.lossMs() ?? store.droppedFrames.atMs) === undefined,
    onCounting: () => {
      const { message } = unconfirmedClock('refuses operations that depend on the time');
      events.emit({ kind: 'clock', severity: 'warn', message });
    },
    onTick: () => lead.tick(),
  });
  const expiry = new ExpiryClock({ clock, hlc, store, settings, clockOffsetMs, commonWallMs });
  const lead: ClockLead = new ClockLead({ env, events, hlc, expiry, store });
  return { hlc, expiry, lead };
}

function reportRebuilt(events: EventLog, why: string): void {
  events.emit({ kind: 'store', severity: 'warn', message: `this node ${rebuiltText(why)}` });
}

function reportDroppedFrame(
  events: EventLog,
  { atMs, isCopy }: DroppedFrames,
  { stored }: OpenedDirectory,
): void {
  if (atMs === undefined || unfinishedByNode(stored.log.state)) return;
  const message = `this node ${comparingCause(isCopy)}: it compares the affected ranges with their other owners, which serve those keys until then`;
  events.emit({ kind: 'store', severity: 'warn', message });
}

function reportLoss(events: EventLog, what: string): void {
  const message = `data loss was accepted (${midSentence(what)}): this node continues with its remaining data and is repairing all its ranges`;
  events.emit({ kind: 'store', severity: 'bad', message });
}

function storageOptionsOf({ storage, env }: NodeOptions, late: LateBindings): StorageOptions {
  const compressedNamespaces = (): ReadonlySet<number> | undefined => {
    const namespaces = late.metadata()?.namespaces;
    return namespaces && compressedIds(namespaces);
  };
  return { ...(storage ?? STORE_OPTIONS), compressedNamespaces, background: env.background };
}
