import { unfinishedRestore } from '../../../core/backup/restore-state.js';
import { expected, KvError } from '../../../core/errors.js';
import type { Namespace } from '../../../core/metadata/cluster-metadata.js';
import { SLOT_COUNT } from '../../../core/ring/token.js';
import type { SerialReplyBody } from '../../../core/serial/serial-messages.js';
import type { RecordsQuery, SnapshotStep } from '../../../core/serial/snapshot-messages.js';
import { formatSnapshotId } from '../../../core/snapshot-token.js';
import { snapshotEnded, SNAPSHOT_ENDS, type SnapshotEnd } from '../../../core/snapshot.js';
import type { SnapshotView } from '../../../core/views/snapshot-views.js';
import type { Timer } from '../../../env/clock.js';
import { LruCache } from '../../../stdx/lru-cache.js';
import { clearKept, keptBefore, keptName, PastRecords } from '../../../store/api/access.js';
import type { ContextParts } from '../../services.js';
import { readRecords, type RecordsReadParts } from './records-read.js';
import { Seal, type SealParts } from './seal.js';
import { SNAPSHOT_LIMITS } from './snapshot-limits.js';

export interface SnapshotReplicaParts
  extends ContextParts<'metadata' | 'metrics' | 'log'>, SealParts, RecordsReadParts {
  readonly context: SealParts['context'] & RecordsReadParts['context'];
}

/** A snapshot in which this replica takes part. A snapshot of given keys has no seal. */
export interface HeldSnapshot {
  readonly past: PastRecords;
  readonly seal: Seal | undefined;
}

interface Held extends HeldSnapshot {
  readonly namespace: Namespace;
  readonly placementEpoch: number;
  readonly startMs: number;
  /** The replica's clock when it began to keep records. It can serve no lower cut. */
  readonly versionMs: number;
  lease: Timer | undefined;
  leaseEndMs: number;
}

const DONE: SerialReplyBody = { kind: 'done' };
const LACKS: SerialReplyBody = { kind: 'lacks' };

/** Holds the snapshots in which this replica takes part. After a restart, it refuses to read them. */
export class SnapshotReplica {
  readonly #parts: SnapshotReplicaParts;
  readonly #held = new Map<number, Held>();
  readonly #ended = new LruCache<number, SnapshotEnd>({ maxEntries: SNAPSHOT_LIMITS.ended });
  readonly #ends = new Map<SnapshotEnd, number>();
  #names = 0;
  #memoryBytes = 0;

  constructor(parts: SnapshotReplicaParts) {
    const { metrics } = parts;
    this.#parts = parts;
    metrics.gaugeFrom(
      {
        name: 'kv_snapshots_open',
        help: 'Open snapshots of whole namespaces in which this node takes part.',
      },
      () => this.views().length,
    );
    metrics.gaugeFrom(
      {
        name: 'kv_snapshot_kept_bytes',
        help: 'Bytes of replaced records that open snapshots keep on disk.',
      },
      () => this.views().reduce((sum, { keptBytes }) => sum + keptBytes, 0),
    );
    metrics.seriesFrom(
      {
        name: 'kv_snapshots_ended_total',
        help: 'Snapshots of whole namespaces that have ended on this node, by reason.',
        labelNames: ['reason'],
      },
      () => [...this.#ends].map(([reason, value]) => ({ labels: [reason], value })),
    );
  }

  /** Removes what earlier runs have kept, and ends snapshots when the metadata outdates them. */
  start(): void {
    const { store, metadata, clock } = this.#parts;
    this.#inBackground(() => clearKept(store, keptBefore(store.openedSequence()), clock));
    metadata.subscribe(({ metadata: { placementEpoch, namespaces } }) => {
      for (const [id, held] of this.#held) {
        const namespace = namespaces.find((one) => one.id === held.namespace.id);
        if (namespace === undefined) this.#end(id, 'dropped');
        else if (placementEpoch !== held.placementEpoch) this.#end(id, 'ring');
        else if (held.seal && unfinishedRestore(namespace)) this.#end(id, 'restore');
      }
    });
  }

  /** Lists the open snapshots of whole namespaces. */
  views(): readonly SnapshotView[] {
    const nowMs = this.#parts.clock.monotonicMs();
    return [...this.#held]
      .filter(([, { seal }]) => seal?.isSealed === true)
      .map(([id, { namespace, past, startMs }]) => ({
        id: formatSnapshotId(id),
        namespace: namespace.name,
        timeMs: past.timeMs,
        ageMs: Math.round(nowMs - startMs),
        keptBytes: past.keptBytes,
      }));
  }

  /** Serves a request that has passed the fence of `SerialReplica`. @throws KvError */
  async handle(namespace: number, body: SnapshotStep | RecordsQuery): Promise<SerialReplyBody> {
    if (body.kind === 'snapshot') return await this.#step(namespace, body);
    const { id, cutMs } = body;
    if (id === undefined || cutMs === undefined)
      return await readRecords(this.#parts, { namespace, query: body });
    const read = ({ past, seal }: HeldSnapshot): Promise<SerialReplyBody> =>
      readRecords(this.#parts, { namespace, query: body, past, seal });
    return await this.read({ namespace, id, cutMs }, read);
  }

  /** Runs a read of a snapshot, and checks that it was open throughout. @throws KvError */
  async read<T>(
    { namespace, id, cutMs }: Readonly<Record<'namespace' | 'id' | 'cutMs', number>>,
    read: (held: HeldSnapshot) => Promise<T>,
  ): Promise<T> {
    const held = this.#find(namespace, id);
    if (held.seal?.isSealed === false) throw snapshotEnded('unknown');
    this.#cut(held, cutMs);
    const result = await read(held);
    this.#find(namespace, id);
    return result;
  }

  async #step(namespace: number, step: SnapshotStep): Promise<SerialReplyBody> {
    const { action, id, moment, leaseMs = 0 } = step;
    if (action === 'close' || action === 'cancel') {
      const held = this.#held.get(id);
      if (held !== undefined && action === 'close') this.#find(namespace, id);
      this.#end(id, action === 'close' ? 'closed' : 'cancelled');
      return held === undefined ? LACKS : DONE;
    }
    const held = action === 'keep' ? this.#keep(namespace, step) : this.#find(namespace, id);
    this.#extend(id, held, leaseMs);
    if (action === 'keep')
      return { kind: 'clocks', versionMs: held.versionMs, timeMs: this.#expiredMs() };
    if (moment === undefined || held.seal === undefined) return DONE;
    this.#cut(held, moment.cutMs);
    held.past.timeMs = moment.timeMs;
    return (await held.seal.pass(moment, action === 'seal')) ? DONE : LACKS;
  }

  /** The last time by which this node may have judged an expiry. Its own wall clock may be far ahead of that. */
  #expiredMs(): number {
    const { expiry } = this.#parts.context;
    if (expiry.isUnconfirmed()) return 0;
    return Math.ceil(Math.max(expiry.earliestMs(), expiry.observe(expiry.highestMs())));
  }

  #keep(id: number, step: SnapshotStep): Held {
    if (this.#held.has(step.id) || this.#ended.get(step.id) !== undefined)
      return this.#find(id, step.id);
    const { store, metadata, context, clock, recovery } = this.#parts;
    const { namespaces = [], placementEpoch = 0 } = metadata.current()?.metadata ?? {};
    const namespace = namespaces.find((one) => one.id === id);
    if (namespace === undefined) throw snapshotEnded('dropped');
    const tokens = step.tokens && new Set(step.tokens);
    const isLost = step.tokens
      ? step.tokens.some((token) => recovery.hasLostKey(id, token))
      : recovery.hasLost(id, [{ from: 0, to: SLOT_COUNT }]);
    if (isLost) throw new KvError('KV_NOT_READY', 'it has not recovered its lost data yet');
    this.#requireRoom(namespace, tokens === undefined);
    const past = new PastRecords({
      store,
      namespace: id,
      tokens,
      name: tokens ? undefined : keptName(store.openedSequence(), this.#names++),
      admits: this.#admission(step),
      onCorrupt: () => this.#end(step.id, 'corrupt'),
    });
    store.kept.keepers.add(past);
    const held = {
      past,
      seal: tokens ? undefined : new Seal(this.#parts, namespace),
      namespace,
      placementEpoch,
      startMs: clock.monotonicMs(),
      versionMs: Math.max(context.hlc.read().ms, store.kept.highestMs),
      lease: undefined,
      leaseEndMs: 0,
    };
    this.#held.set(step.id, held);
    return held;
  }

  #requireRoom({ id, name }: Namespace, isWhole: boolean): void {
    const whole = [...this.#held.values().filter(({ seal }) => seal !== undefined)];
    const own = whole.filter(({ namespace }) => namespace.id === id).length;
    const { open, total, reads } = SNAPSHOT_LIMITS;
    if (isWhole ? own < open && whole.length < total : this.#held.size - whole.length < reads)
      return;
    const count = own < open ? `${total} snapshots` : `${open} snapshots of ${name}`;
    const message = isWhole
      ? `${count} are open already: close some, or share one by its token`
      : 'too many reads of busy keys are running; retry later';
    throw new KvError('KV_OVERLOADED', message, { hints: isWhole ? ['kv job list'] : [] });
  }

  /** Returns the check of a snapshot's bound on space. The snapshot ends before a full disk fails writes. */
  #admission({ id, tokens }: SnapshotStep): (bytes: number) => boolean {
    const roomBytes = (): number => {
      const { freeBytes, thresholds } = this.#parts.store.engine.logUpkeep().room();
      return freeBytes - thresholds.plenty;
    };
    const { disk, memoryBytes } = SNAPSHOT_LIMITS;
    let leftBytes = Math.min(disk.bytes, disk.share * roomBytes());
    return (bytes) => {
      if (tokens !== undefined && this.#memoryBytes + bytes > memoryBytes) this.#end(id, 'memory');
      else if (tokens !== undefined) this.#memoryBytes += bytes;
      else if (roomBytes() < bytes) this.#end(id, 'disk');
      else if ((leftBytes -= bytes) < 0) this.#end(id, 'space');
      return this.#held.has(id);
    };
  }

  /** Fixes the cut, which a replica can serve only if it kept records from before. @throws KvError */
  #cut({ past, versionMs, seal }: Held, cutMs: number): void {
    if (past.cutMs === cutMs) return;
    if (past.cutMs !== Infinity || cutMs < versionMs) throw snapshotEnded('unknown');
    past.cutMs = cutMs;
    if (seal === undefined) this.#parts.context.hlc.observe({ ms: cutMs + 1, logical: 0 });
  }

  /** A message that is late or repeated never shortens the lease. */
  #extend(id: number, held: Held, leaseMs: number): void {
    const { clock, tasks } = this.#parts;
    const endMs = clock.monotonicMs() + leaseMs;
    if (endMs <= held.leaseEndMs) return;
    held.leaseEndMs = endMs;
    held.lease?.cancel();
    held.lease = tasks.after(leaseMs, () => this.#end(id, 'lease'));
  }

  #find(namespace: number, id: number): Held {
    const held = this.#held.get(id);
    if (held?.namespace.id === namespace) return held;
    throw snapshotEnded(this.#ended.get(id) ?? 'unknown');
  }

  #end(id: number, reason: SnapshotEnd): void {
    const { store, clock, log } = this.#parts;
    const held = this.#held.get(id);
    if (held === undefined) return;
    const { past, seal, lease } = held;
    this.#held.delete(id);
    store.kept.keepers.delete(past);
    lease?.cancel();
    seal?.close();
    if (seal !== undefined || reason !== 'closed') this.#ended.set(id, reason);
    if (seal === undefined) this.#memoryBytes -= past.keptBytes;
    else {
      this.#ends.set(reason, (this.#ends.get(reason) ?? 0) + 1);
      if (reason !== 'closed')
        log.info(`${formatSnapshotId(id)} has ended: ${SNAPSHOT_ENDS[reason]}`);
      this.#inBackground(() => past.clear(clock));
    }
  }

  /** The next start removes what a failure leaves. */
  #inBackground(clear: () => Promise<void>): void {
    // The writer may be calling, and must not get a new write before it has returned.
    const work = (): Promise<unknown> => Promise.resolve().then(clear).catch(expected);
    this.#parts.tasks.spawn('clear snapshot', work);
  }
}
