import { LIMITS } from '../../core/limits.js';
import type { DataReply } from '../../core/messages.js';
import type { Member, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { Clock } from '../../env/clock.js';
import type { LatencyMeter } from '../../measures/latency-meter.js';
import { WaitLog } from '../../measures/wait-log.js';
import type { MetadataService } from '../services.js';
import { HedgeDelay, REPLY_WEIGHT, ReplicaReplyTimes } from './reply-times.js';

/** Requests whose times are comparable. A write waits for a sync, and a page of a scan is long. */
export type RequestKind = 'read' | 'write' | 'page';

type Delays = Readonly<Record<RequestKind, HedgeDelay>>;
type Done = (reply: DataReply) => void;

interface SentRequest {
  readonly nodeId: NodeId;
  readonly kind: RequestKind;
  /** Monotonic time. */
  readonly sentMs: number;
  /** The peer coordinates a whole operation, so the time says little about it or its link. */
  readonly isDelegated?: boolean;
  readonly key?: Uint8Array;
}

/** What this node has seen of one member. */
interface ObservedMember extends Readonly<Record<RequestKind, ReplicaReplyTimes>> {
  readonly dc: string;
  rack: string;
  /** Since when it has been silent with requests pending, in monotonic time, or Infinity. */
  silentSinceMs: number;
  /** Writes that went to it through a forwarder and have no reply. */
  forwarded: number;
}

const KINDS: readonly RequestKind[] = ['read', 'write', 'page'];

/** Failures that concern the replica, and not just one request. */
const FAILING: ReadonlySet<string> = new Set([
  'KV_NOT_READY',
  'KV_OVERLOADED',
  'KV_STORE_FAILED',
  'KV_UNREACHABLE',
]);

/** Measures the reply times of all members, including this node, and knows which of them are late. */
export class ReplicaMonitor {
  readonly waits = new WaitLog();
  readonly #clock: Clock;
  readonly #meter: LatencyMeter;
  readonly #metadata: Pick<MetadataService, 'current'>;
  #members: readonly Member[] | undefined;
  #observed = new Map<NodeId, ObservedMember>();
  #delays = new Map<string, Delays>();
  /** The moving average of the sizes of the records read. */
  #recordBytes = 0;

  constructor(clock: Clock, metadata: Pick<MetadataService, 'current'>, meter: LatencyMeter) {
    this.#clock = clock;
    this.#meter = meter;
    this.#metadata = metadata;
  }

  dcOf(nodeId: NodeId): string | undefined {
    return this.#of(nodeId)?.dc;
  }

  rackOf(nodeId: NodeId): string | undefined {
    return this.#of(nodeId)?.rack;
  }

  /** Returns how long a request may take before the replica is late. */
  delayMs(nodeId: NodeId, kind: RequestKind): number {
    const delayMs = this.#of(nodeId)?.[kind].delay.ms ?? LIMITS.silentReplicaMs;
    // Most replicas send only digests, so the median says little about large values.
    return kind === 'read' ? Math.max(delayMs, transferMs(this.#recordBytes)) : delayMs;
  }

  /** Returns the delay of reads in each data centre. */
  readDelaysMs(): ReadonlyMap<string, number> {
    const minMs = transferMs(this.#recordBytes);
    return new Map([...this.#delays].map(([dc, { read }]) => [dc, Math.max(read.ms, minMs)]));
  }

  /** Returns the number of reads that a replica has not answered yet. */
  pendingReads(nodeId: NodeId): number {
    return this.#of(nodeId)?.read.pending ?? 0;
  }

  /** Starts timing a request. Returns the callback to use in place of `done`. */
  timed({ nodeId, kind, sentMs, key, isDelegated }: SentRequest, done: Done): Done {
    const observed = this.#of(nodeId);
    if (observed === undefined) return done;
    const times = observed[kind];
    times.pending += 1;
    observed.silentSinceMs = Math.min(observed.silentSinceMs, sentMs);
    return (reply) => {
      const nowMs = this.#clock.monotonicMs();
      times.pending -= 1;
      if (reply.kind !== 'failed' && isDelegated !== true)
        this.#meter.replied(nodeId, nowMs - sentMs);
      if (key !== undefined && kind !== 'page' && reply.kind !== 'failed')
        this.waits.note(key, { kind, node: nodeId, startMs: sentMs, endMs: nowMs });
      if (observed.read.pending + observed.write.pending === 0) observed.silentSinceMs = Infinity;
      // A failure may come from the link, so it does not end a silence.
      else if (reply.kind !== 'failed') observed.silentSinceMs = nowMs;
      if (reply.kind === 'failed') {
        if (FAILING.has(reply.code)) times.markLate(nowMs);
      } else if (reply.kind !== 'fenced')
        times.record(nowMs - sentMs, nowMs, kind === 'read' ? this.#countRecord(reply) : 0);
      done(reply);
    };
  }

  /** Like `timed`, for a write through a forwarder. Its time says nothing about the replica. */
  forwarded(nodeId: NodeId, done: Done): Done {
    const observed = this.#of(nodeId);
    if (observed === undefined) return done;
    observed.forwarded += 1;
    return (reply) => {
      observed.forwarded -= 1;
      done(reply);
    };
  }

  /** Records the time of a page, which does not travel on the data stream. */
  recordPage(nodeId: NodeId, tookMs: number): void {
    this.#of(nodeId)?.page.record(tookMs, this.#clock.monotonicMs(), 0);
  }

  markLate(nodeId: NodeId, kind: RequestKind): void {
    const observed = this.#of(nodeId);
    // If all its pending writes went through a forwarder, the forwarder may be the late one.
    if (kind === 'write' && observed?.write.pending === 0 && observed.forwarded > 0) return;
    observed?.[kind].markLate(this.#clock.monotonicMs());
  }

  /** Returns whether a late replica is due for a trial read, which the caller must then send. */
  takeTrial(nodeId: NodeId, nowMs: number): boolean {
    return this.#of(nodeId)?.read.takeTrial(nowMs) === true;
  }

  /** Returns how long a replica has been silent, or late with reads or with `kind`, if it is. */
  lateForMs(nodeId: NodeId, kind: RequestKind, nowMs: number): number | undefined {
    const observed = this.#of(nodeId);
    if (observed === undefined) return undefined;
    if (silentAtMs(observed) <= nowMs) return nowMs - observed.silentSinceMs;
    return observed.read.lateForMs(nowMs) ?? observed[kind].lateForMs(nowMs);
  }

  /**
   * Returns the monotonic time from which a replica counts as silent, unless it replies to anything.
   * Writes reveal a silence although no operation waits for them.
   */
  silentAtMs(nodeId: NodeId): number {
    const observed = this.#of(nodeId);
    return observed === undefined ? Infinity : silentAtMs(observed);
  }

  /** Returns the late replicas, and how long they have been late. */
  lateReplicas(): ReadonlyMap<NodeId, number> {
    const nowMs = this.#clock.monotonicMs();
    const late = new Map<NodeId, number>();
    for (const nodeId of this.#current().keys()) {
      const forMs = this.lateForMs(nodeId, 'write', nowMs) ?? this.lateForMs(nodeId, 'page', nowMs);
      if (forMs !== undefined) late.set(nodeId, forMs);
    }
    return late;
  }

  /** Counts the record in a reply, and returns the time that its size explains. */
  #countRecord(reply: DataReply): number {
    const bytes = recordBytesOf(reply);
    if (bytes > 0) this.#recordBytes += REPLY_WEIGHT * (bytes - this.#recordBytes);
    return transferMs(bytes);
  }

  #of(nodeId: NodeId): ObservedMember | undefined {
    return this.#current().get(nodeId);
  }

  #current(): ReadonlyMap<NodeId, ObservedMember> {
    const members = this.#metadata.current()?.metadata.members;
    if (members !== this.#members) this.#regroup(members);
    return this.#observed;
  }

  /** Keeps the measurements of the members that remain. */
  #regroup(members: readonly Member[] | undefined): void {
    const known = this.#observed;
    const knownDelays = this.#delays;
    this.#members = members;
    this.#observed = new Map();
    this.#delays = new Map();
    for (const delays of knownDelays.values())
      for (const kind of KINDS) delays[kind].replicas.length = 0;
    for (const { nodeId, dc, rack } of members ?? []) {
      const delays = this.#delays.get(dc) ?? knownDelays.get(dc) ?? newDelays();
      const before = known.get(nodeId);
      const observed = before?.dc === dc ? before : newObservedMember(dc, delays);
      observed.rack = rack;
      for (const kind of KINDS) delays[kind].replicas.push(observed[kind]);
      this.#delays.set(dc, delays);
      this.#observed.set(nodeId, observed);
    }
  }
}

function silentAtMs({ silentSinceMs, read, write }: ObservedMember): number {
  return (
    silentSinceMs + Math.max(LIMITS.silentReplicaMs, (write.pending > 0 ? write : read).delay.ms)
  );
}

function recordBytesOf(reply: DataReply): number {
  if (reply.kind === 'value') return reply.record?.length ?? 0;
  if (reply.kind !== 'serial' || reply.body.kind !== 'state') return 0;
  let bytes = 0;
  for (const copy of reply.body.copies) if (copy instanceof Uint8Array) bytes += copy.length;
  return bytes;
}

function transferMs(bytes: number): number {
  return bytes / LIMITS.lateReplicaBytesPerMs;
}

function newDelays(): Delays {
  return {
    read: new HedgeDelay(LIMITS.lateReplicaMinMs),
    write: new HedgeDelay(LIMITS.lateReplicaMinMs),
    page: new HedgeDelay(LIMITS.silentReplicaMs),
  };
}

function newObservedMember(dc: string, { read, write, page }: Delays): ObservedMember {
  return {
    dc,
    rack: '',
    silentSinceMs: Infinity,
    forwarded: 0,
    read: new ReplicaReplyTimes(read),
    write: new ReplicaReplyTimes(write),
    page: new ReplicaReplyTimes(page),
  };
}
