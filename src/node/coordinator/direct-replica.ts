import {
  fingerprintOf,
  isDirectLevel,
  isDirectMode,
  ttlToleranceMs,
  type DirectPart,
  type DirectReply,
  type IndirectReason,
} from '../../core/direct.js';
import { KvError } from '../../core/errors.js';
import type { DataReply, DataRequest, RecordDigest } from '../../core/messages.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import {
  declinedResult,
  isWrite,
  type ClientRequest,
  type ClientResult,
} from '../../core/operations.js';
import { partitionOf, tokenOf } from '../../core/ring/token.js';
import { lastVoteOf } from '../../core/serial/paxos-rules.js';
import type { PartitionState } from '../../core/serial/serial-messages.js';
import type { PartitionSnapshot } from '../../core/snapshot.js';
import { encodeDataKey } from '../../core/version/data-key.js';
import { expiredFormerly } from '../../core/version/expiry.js';
import { digestOf } from '../../core/version/record-codec.js';
import { expiryOf, expiryOfPut } from '../../core/version/time-to-live.js';
import type { StoredRecord } from '../../core/version/record.js';
import type { Version } from '../../core/version/version.js';
import type { PauseWatch } from '../../measures/pause-watch.js';
import { memoize } from '../../stdx/memoize.js';
import { votedReadOf, type VotedRead } from './direct-serial-read.js';
import { verifyReply } from './read.js';
import type { WriteClientRequest } from './write-task.js';
import { recordOf } from './write.js';
import type { OperationContext } from '../routing/operation-context.js';
import { OperationTimer } from '../routing/operation-timers.js';
import { isRefusal } from '../routing/replica-outcome.js';
import type { ReplicaPlan } from '../routing/replica-plan.js';
import { votersOf } from '../serial/paxos/voters.js';
import type { HintSink, ReplicaService } from '../services.js';

/** A valid request with a direct part. */
export interface DirectTask {
  readonly request: ClientRequest;
  readonly token: number;
  /** Monotonic times. */
  readonly startMs: number;
  readonly deadlineMs: number;
}

interface PlannedPart {
  readonly task: DirectTask;
  readonly namespace: Namespace;
  readonly plan: ReplicaPlan;
  readonly stalledMs: number;
  /** Nothing will confirm the vote, so a serial read takes no record from an open proposal. */
  readonly isGuess?: boolean;
  readonly done: (result: ClientResult | KvError) => void;
}

interface DirectReplicaParts {
  readonly replica: ReplicaService;
  readonly hints: HintSink;
  readonly pauses: Pick<PauseWatch, 'unreadMs'>;
}

/**
 * The reason that a decline gives on the wire also tells the client what to do next. These are the
 * cases in which that advice, and not the cause, chooses the reason.
 */
const ADVICE = {
  /** The client fetches the ring again. */
  refreshRing: 'ring',
  /** The client leaves this node's keys to coordinators for a while. */
  avoidThisNode: 'down',
} as const satisfies Record<string, IndirectReason>;

/** A guess that takes longer is given up, because a quorum does not need this node's disk. */
const GUESS_MS = 5;

const INSPECT = { kind: 'inspect', keys: [], wantsValues: false } as const;

const fingerprintOfPlan = memoize((plan: ReplicaPlan) => fingerprintOf(plan.replicas));

/**
 * Serves this node's part of a direct operation.
 *
 * It serves a part only if, as a coordinator, it would have made the client's plan: the same epoch,
 * replicas and number of replies. The local replica then fences the part like a coordinator's
 * request. A quorum of served parts is therefore one that a coordinator could have counted.
 */
export class DirectReplica {
  readonly #context: OperationContext;
  readonly #replica: ReplicaService;
  readonly #hints: HintSink;
  readonly #pauses: DirectReplicaParts['pauses'];

  constructor(context: OperationContext, { replica, hints, pauses }: DirectReplicaParts) {
    this.#context = context;
    this.#replica = replica;
    this.#hints = hints;
    this.#pauses = pauses;
  }

  /** Calls `done` exactly once, possibly before it returns. */
  serve(task: DirectTask, part: DirectPart, done: PlannedPart['done']): void {
    const { request, token } = task;
    const plans = this.#context.plans();
    const namespace = plans?.namespace(request.namespace);
    if (plans === undefined || namespace === undefined || namespace instanceof KvError) {
      done(declinedResult(ADVICE.refreshRing));
      return;
    }
    const plan = plans.planFor(namespace, token);
    const planned = { task, namespace, plan, stalledMs: this.#pauses.unreadMs, done };
    if (
      !isDirectMode(namespace.mode, request) ||
      (part.role === 'hint' && namespace.mode !== 'lww')
    )
      done(declinedResult(ADVICE.refreshRing));
    else if (part.role === 'hint') this.#keepHint(planned, part.missed);
    else {
      const declined = this.#check(planned, part);
      if (declined !== undefined) done(declined);
      else if (request.kind === 'put' || request.kind === 'delete') this.#write(planned, request);
      else if (namespace.mode === 'serial') this.#readSerial(planned);
      else this.#read(planned);
    }
  }

  /** See `Guess`. The reads of a namespace with limits must be counted, so it has no guesses. */
  async guess(name: string, key: Uint8Array): Promise<PartitionSnapshot | undefined> {
    const { router, expiry, clock, timers } = this.#context;
    const plans = this.#context.plans();
    const namespace = plans?.namespace(name);
    if (plans === undefined || namespace instanceof KvError || namespace?.mode !== 'serial')
      return undefined;
    const { defaultTtlMs, limit, keyLimit } = namespace;
    const token = tokenOf(key);
    const plan = plans.planFor(namespace, token);
    const isReplica = plan.replicas.some(({ nodeId }) => nodeId === router.ownId);
    if (!isReplica || (limit ?? keyLimit) !== undefined || expiry.isUnconfirmed()) return undefined;
    const request = { kind: 'get', namespace: name, key, level: '', trace: false } as const;
    const startMs = clock.monotonicMs();
    const task = { request, token, startMs, deadlineMs: startMs + GUESS_MS };
    const read = await new Promise<ClientResult | KvError>((resolve) => {
      const timer = new OperationTimer({ onTimer: () => resolve(declinedResult('late')) });
      const done: PlannedPart['done'] = (result) => {
        timers.cancel(timer);
        resolve(result);
      };
      timers.set(timer, task.deadlineMs);
      this.#readSerial({ task, namespace, plan, stalledMs: 0, isGuess: true, done });
    });
    if (read instanceof KvError || read.kind !== 'read' || read.direct?.declined !== undefined)
      return undefined;
    return { nowMs: expiry.earliestMs(), defaultTtlMs, entries: [read] };
  }

  #check({ task, namespace, plan }: PlannedPart, part: DirectPart): ClientResult | undefined {
    const plans = this.#context.plans();
    // This node is behind, so a newer ring would not help the client.
    if (plan.epoch < part.epoch) return declinedResult(ADVICE.avoidThisNode);
    if (plan.epoch > part.epoch || plans?.view.metadata.opened !== true)
      return declinedResult(ADVICE.refreshRing);
    if (plan.move !== undefined || fingerprintOfPlan(plan) !== part.replicas)
      return declinedResult('moving');
    if ((namespace.limit ?? namespace.keyLimit) !== undefined) return declinedResult('limit');
    const { level } = task.request;
    const { token } = task;
    const planned =
      namespace.mode === 'serial'
        ? votersOf(plans, { namespace: namespace.id, token })
        : plans.request(namespace, { operation: 'read', token, level });
    // Only a coordinator explains a wrong level, or warns of missing replicas.
    if (planned instanceof KvError || plans.shortfall(namespace) !== undefined)
      return declinedResult('level');
    const { groups, level: counted } = planned.requirement;
    const { members, needed } = groups[0]!;
    if (!isDirectLevel(counted) || needed < 2 || members.length < plan.replicas.length)
      return declinedResult('level');
    return needed === part.needed ? undefined : declinedResult('level', { needed });
  }

  #write(planned: PlannedPart, request: WriteClientRequest): void {
    const { task, namespace, plan, done } = planned;
    const { key, version } = request;
    const expiresAtMs = version && this.#commonExpiry(request, version, namespace);
    if (version === undefined || expiresAtMs === 'none') {
      done(declinedResult(version === undefined ? 'request' : 'expiry', { nowMs: this.#nowMs() }));
      return;
    }
    const write = {
      kind: 'write',
      epoch: plan.epoch,
      namespace: namespace.id,
      key,
      record: recordOf(namespace, { request, token: task.token, version, expiresAtMs }),
      repair: false,
      background: undefined,
      reportsNew: undefined,
    } as const;
    this.#send(task, write, (reply) => {
      // A recovering replica may have lost a newer version, so it does not count towards a quorum.
      if (reply.kind === 'written' && reply.isRecovering !== true)
        done({
          kind: 'written',
          version,
          acks: [],
          coordinator: this.#ownName(),
          tookMs: this.#tookMs(task),
          warnings: [],
          trace: undefined,
          direct: this.#served(planned, 0),
        });
      else if (reply.kind === 'superseded') done(declinedResult('differ'));
      else this.#fail(planned, reply);
    });
  }

  /**
   * Returns the expiry that every replica computes from the client's estimate of their time. Returns
   * `none` if that is earlier than by this node's clock, or much later, so no client can shorten a TTL.
   */
  #commonExpiry(
    request: WriteClientRequest,
    version: Version,
    { defaultTtlMs }: Namespace,
  ): number | 'none' | undefined {
    if (request.kind !== 'put') return undefined;
    const ownMs = expiryOfPut(request, defaultTtlMs, this.#context);
    if (ownMs === undefined) return undefined;
    const { expiresAtMs, ttlMs = defaultTtlMs ?? 0 } = request;
    if (expiresAtMs !== undefined) return ownMs === expiresAtMs ? ownMs : 'none';
    if (!request.direct?.nowMs) return 'none';
    const commonMs = expiryOf(ttlMs, Math.max(version.ms, request.direct.nowMs)) ?? ownMs;
    return ownMs <= commonMs && commonMs <= ownMs + ttlToleranceMs(ttlMs) ? commonMs : 'none';
  }

  #read(planned: PlannedPart): void {
    this.#readOwn(planned, modeOf(planned.task), (digest, record) => {
      planned.done(this.#readResult(planned, { digest, record, vote: undefined }));
    });
  }

  /** Takes the vote before the record, so the record is at least as new as what the vote stands for. */
  #readSerial(planned: PlannedPart): void {
    const { task, plan, done } = planned;
    const { epoch, namespace } = plan;
    const { key } = task.request;
    const readAfter = (state: PartitionState): void => {
      this.#readOwn(planned, modeOf(task), (digest, record) => {
        const address = { namespace, token: task.token, key };
        const read = votedReadOf(state, address, { digest, record });
        if (typeof read === 'string') done(declinedResult(read));
        // A clock that was never compared may miss an expiry.
        else if (read.digest?.expiresAtMs !== undefined && !this.#context.hlc.isCompared())
          done(declinedResult('expiry'));
        else done(this.#readResult(planned, read));
      });
    };
    const inspect = {
      kind: 'serial',
      epoch,
      namespace,
      key: partitionOf(key),
      body: INSPECT,
    } as const;
    this.#replica.handle(inspect, task.deadlineMs - task.startMs, (reply) => {
      if (reply.kind !== 'serial' || reply.body.kind !== 'state') this.#fail(planned, reply);
      else if (planned.isGuess === true && isOpen(reply.body)) done(declinedResult('differ'));
      else readAfter(reply.body);
    });
  }

  #readResult(planned: PlannedPart, { digest, record, vote }: VotedRead): ClientResult {
    const found = digest !== undefined && !digest.tombstone;
    if (found && this.#mayHaveExpired(digest)) return declinedResult('expiry');
    return {
      kind: 'read',
      found,
      value: found && planned.task.request.kind === 'get' ? record?.value : undefined,
      version: digest?.version,
      expiresAtMs: digest?.expiresAtMs,
      coordinator: this.#ownName(),
      tookMs: this.#tookMs(planned.task),
      trace: undefined,
      direct: this.#served(planned, digest?.checksum ?? 0, vote),
    };
  }

  /**
   * Only a coordinator reports an expiry, because it must first raise the watermarks of a quorum.
   * Any later quorum has one of those replicas, which declines here.
   */
  #mayHaveExpired({ version, expiresAtMs }: RecordDigest): boolean {
    if (expiresAtMs === undefined) return false;
    const { expiry } = this.#context;
    if (expiry.isUnconfirmed() || expiredFormerly(version, expiresAtMs, expiry.formerMs()))
      return true;
    return expiresAtMs <= Math.max(expiry.latestMs(), expiry.highestMs());
  }

  /** The hint holds what this replica has stored, so a client can neither forge nor revive a write. */
  #keepHint(planned: PlannedPart, missed = ''): void {
    const { task, namespace, plan, done } = planned;
    const { ownId } = this.#context.router;
    if (missed === ownId || !plan.replicas.some(({ nodeId }) => nodeId === missed)) {
      done(declinedResult('moving'));
      return;
    }
    this.#readOwn(planned, 'value', (_, stored) => {
      const { token, request } = task;
      const answer = (isKept: boolean): void => {
        done(isKept ? this.#hintKept(planned) : declinedResult('refused'));
      };
      if (stored === undefined) answer(false);
      else {
        const write = { namespace: namespace.id, token, key: request.key, record: stored.encoded };
        this.#hints.keep({ targets: [missed], ...write }, answer);
      }
    });
  }

  /** A hint is asked for as an `exists`, so its result is an empty read that was not declined. */
  #hintKept(planned: PlannedPart): ClientResult {
    return {
      kind: 'read',
      found: false,
      value: undefined,
      version: undefined,
      expiresAtMs: undefined,
      coordinator: '',
      tookMs: 0,
      trace: undefined,
      direct: this.#served(planned, 0),
    };
  }

  /** Reads the local record. If that fails, it ends the part instead of calling `onRead`. */
  #readOwn(
    planned: PlannedPart,
    mode: 'value' | 'digest',
    onRead: (digest: RecordDigest | undefined, record?: StoredRecord) => void,
  ): void {
    const { task, plan } = planned;
    const { epoch, namespace } = plan;
    const { key } = task.request;
    const read = {
      kind: 'read',
      epoch,
      namespace,
      key,
      mode,
      stamp: this.#context.hlc.read(),
      skipsCache: undefined,
      expiredMs: undefined,
      needsOne: undefined,
    } as const;
    this.#send(task, read, (given) => {
      if (given.kind === 'digest') {
        onRead(given.digest);
        return;
      }
      const dataKey = encodeDataKey({ namespace, token: task.token, key });
      const { reply, record } = verifyReply(dataKey, given);
      if (reply.kind === 'value') onRead(record && digestOf(record), record);
      else this.#fail(planned, reply);
    });
  }

  /** Times the counted part, so that the slow log and `kv latency` know where it waited. */
  #send(task: DirectTask, request: DataRequest, done: (reply: DataReply) => void): void {
    const { router } = this.#context;
    const remainingMs = task.deadlineMs - task.startMs;
    const timed =
      task.request.direct?.role === 'counted'
        ? router.timed(router.ownId, { request, remainingMs, nowMs: task.startMs }, done)
        : done;
    this.#replica.handle(request, remainingMs, timed);
  }

  #fail({ task: { request }, namespace, done }: PlannedPart, reply: DataReply): void {
    const { ownId: nodeId } = this.#context.router;
    if (reply.kind === 'corrupt')
      this.#context.reportCorrupt({ namespace: namespace.name, key: request.key, nodeId });
    const name = this.#ownName();
    if (!isWrite(request) || isRefusal(reply))
      done(declinedResult(reply.kind === 'fenced' ? ADVICE.refreshRing : ADVICE.avoidThisNode));
    else done(new KvError('KV_UNAVAILABLE', `${name} did not confirm it`, { outcome: 'unknown' }));
  }

  #served({ task, stalledMs }: PlannedPart, checksum: number, vote?: Version): DirectReply {
    const nowMs = task.request.direct?.role === 'counted' ? this.#nowMs() : 0;
    return { declined: undefined, checksum, needed: 0, nowMs, stalledMs, vote };
  }

  #nowMs(): number {
    return Math.floor(this.#context.expiry.latestMs());
  }

  #ownName(): string {
    const { router } = this.#context;
    return router.nameOf(router.ownId);
  }

  #tookMs({ startMs }: DirectTask): number {
    return this.#context.clock.monotonicMs() - startMs;
  }
}

function isOpen(state: PartitionState): boolean {
  const last = lastVoteOf(state, state.watermarkMs);
  return last !== undefined && last !== state.head;
}

function modeOf({ request }: DirectTask): 'value' | 'digest' {
  return request.kind === 'get' ? 'value' : 'digest';
}
