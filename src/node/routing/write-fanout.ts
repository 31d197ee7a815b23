import { forwardedBytes, type DataRequest } from '../../core/messages.js';
import type { Member, NodeId } from '../../core/metadata/cluster-metadata.js';
import { oversizedError } from '../../core/siblings/oversized-set.js';
import type { Metrics } from '../../env/metrics.js';
import type { ContextParts, PeerDirectory } from '../services.js';
import {
  Recipient,
  sendOnce,
  type OnWriteReply,
  type RemoteWrite,
  type RemoteWriteParts,
} from './forwarded-write.js';
import { ForwarderChoice } from './forwarder-choice.js';
import type { Envelope, ReplicaRouter } from './replica-router.js';
import type { TraceRecorder } from './trace-recorder.js';

/** Sends requests to replicas. Each `done` is called exactly once, by the deadline. */
export interface WriteFanout {
  /** A write for another data centre waits for `flush`. */
  send(nodeId: NodeId, envelope: Envelope, done: OnWriteReply): void;
  /** Sends the waiting writes, and one copy of those that are the same for a data centre. */
  flush(): void;
}

export type WriteFanoutsParts = ContextParts<'metrics' | 'metadata' | 'liveness' | 'peers'> &
  Pick<RemoteWriteParts, 'clock' | 'router' | 'timers'>;

/** Makes a write cross the link to each other data centre once, however many replicas are there. */
export class WriteFanouts {
  /** Sends every request at once, to the replica itself. */
  readonly direct: WriteFanout;
  readonly #parts: WriteFanoutsParts;
  readonly #remote: RemoteWriteParts;
  #members: readonly Member[] | undefined;
  #hasOneDc = true;

  constructor(parts: WriteFanoutsParts) {
    const { clock, router, timers, liveness, metrics } = parts;
    const choice = new ForwarderChoice(router.monitor, liveness);
    this.#parts = parts;
    this.#remote = { clock, router, timers, choice, counters: countersOf(metrics) };
    this.direct = { send: router.send.bind(router), flush: () => undefined };
  }

  /** Returns a fanout for sends that are made together. Flush it before the turn ends. */
  begin(traces?: TraceRecorder | readonly TraceRecorder[]): WriteFanout {
    const { metadata, peers } = this.#parts;
    const members = metadata.current()?.metadata.members;
    if (members !== this.#members) {
      this.#members = members;
      this.#hasOneDc = members?.every(({ dc }) => dc === members[0]?.dc) ?? true;
      this.#remote.choice.clear();
    }
    if (this.#hasOneDc) return this.direct;
    return new GroupingFanout(this.#remote, peers, traces === undefined ? [] : [traces].flat());
  }
}

/** The replicas of one data centre that get the same request. */
interface Group extends RemoteWrite {
  readonly dc: string;
  readonly recipients: Recipient[];
}

class GroupingFanout implements WriteFanout {
  readonly #parts: RemoteWriteParts;
  readonly #peers: PeerDirectory;
  readonly #traces: readonly TraceRecorder[];
  readonly #groups: Group[] = [];

  constructor(parts: RemoteWriteParts, peers: PeerDirectory, traces: readonly TraceRecorder[]) {
    this.#parts = parts;
    this.#peers = peers;
    this.#traces = traces;
  }

  send(nodeId: NodeId, envelope: Envelope, done: OnWriteReply): void {
    const { router } = this.#parts;
    const dc = remoteDcOf(router, nodeId);
    const isShared = dc !== undefined && mayForward(envelope.request);
    const link = isShared ? this.#peers.linkTo(nodeId) : undefined;
    // Only a connection shows a node's boot, and that this node accepts its identity.
    const hello = link?.state() === 'ready' ? link.remote() : undefined;
    if (dc === undefined || !link || hello?.nodeId !== nodeId) router.send(nodeId, envelope, done);
    else
      this.#groupOf(dc, envelope).recipients.push(
        new Recipient({ nodeId, link, boot: hello.boot }, done),
      );
  }

  flush(): void {
    for (const group of this.#groups.splice(0)) sendOnce(group, group.recipients);
  }

  #groupOf(dc: string, { request, remainingMs }: Envelope): Group {
    const known = this.#groups.find((group) => group.dc === dc && isSame(group.request, request));
    if (known !== undefined) return known;
    const parts = this.#parts;
    const deadlineMs = parts.clock.monotonicMs() + remainingMs;
    const group = { parts, request, deadlineMs, traces: this.#traces, dc, recipients: [] };
    this.#groups.push(group);
    return group;
  }
}

function remoteDcOf({ monitor, ownId }: ReplicaRouter, nodeId: NodeId): string | undefined {
  const dc = monitor.dcOf(nodeId);
  return dc === monitor.dcOf(ownId) ? undefined : dc;
}

function mayForward(request: DataRequest): boolean {
  if (request.kind === 'write') return oversizedError(request.record) === undefined;
  return forwardedBytes(request) !== undefined;
}

/** Hints and ballots wrap one payload in a new request for each replica. */
function isSame(a: DataRequest, b: DataRequest): boolean {
  if (a.kind === 'write' && b.kind === 'write') return a.record === b.record;
  return a.kind === 'serial' && b.kind === 'serial' && a.body === b.body;
}

function countersOf(metrics: Metrics): RemoteWriteParts['counters'] {
  return {
    forwarded: metrics.counter({
      name: 'kv_coordinator_forwarded_writes_total',
      help: 'Writes and hints sent through a forwarder in another data centre, counted for each replica behind it.',
    }),
    savedBytes: metrics.counter({
      name: 'kv_coordinator_forward_saved_bytes_total',
      help: 'Bytes that did not cross to another data centre, because a forwarder delivered them.',
    }),
    resent: metrics.counter({
      name: 'kv_coordinator_forward_resends_total',
      help: 'Extra copies sent to another data centre, because a forwarder failed or a reply was overdue.',
    }),
  };
}
