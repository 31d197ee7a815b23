import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type {
  DataReply,
  DataRequest,
  DiscardRequest,
  ReadRequest,
  WriteRequest,
  AssignRequest,
} from '../../core/messages.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { refuseRetired } from '../../core/metadata/member-changes.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { forgottenAgeAt, graceAgeAt } from '../../core/repair/forgotten-age.js';
import { tokenOf } from '../../core/ring/token.js';
import { asksVote, type SerialRequest } from '../../core/serial/serial-messages.js';
import { highestOf, type HlcService } from '../../core/version/hlc.js';
import { digestOf, versionOfRecord, isSetRecord } from '../../core/version/record-codec.js';
import type { RecordHead, StoredRecord } from '../../core/version/record.js';
import type { Version } from '../../core/version/version.js';
import type { NodeEnv } from '../../env/env.js';
import type {
  ApplyOutcome,
  ExpiryClock,
  Mutation,
  ReadOutcome,
  RecordQuery,
  Swap,
} from '../../store/api/access.js';
import { unrecoveredText } from '../../wording/recovery-text.js';
import { notJoined } from '../joined-view.js';
import type { ContextParts, ReplicaService } from '../services.js';
import { assignDot, type AssigningStore } from './assign-dot.js';
import { fedBacklogs } from './fed-backlogs.js';

/** The store operations that a replica needs. Each calls `done` exactly once. */
interface RecordStore extends AssigningStore {
  apply(mutation: Mutation, done: (outcome: ApplyOutcome) => void): void;
  swap(change: Swap, done: (outcome: ApplyOutcome) => void): void;
  read(query: RecordQuery, done: (outcome: ReadOutcome) => void): void;
  readHead(query: RecordQuery, done: (outcome: ReadOutcome<RecordHead>) => void): void;
}

export interface ReplicaParts
  extends ContextParts<'ownId' | 'clock' | 'metadata'>, Pick<NodeEnv, 'background'> {
  readonly store: RecordStore;
  readonly hlc: HlcService;
  readonly expiry: ExpiryClock;
  /** Serves the requests of serial namespaces, which have their own fencing. */
  readonly serial?: ((request: SerialRequest, deadlineMs: number, done: Done) => void) | undefined;
  /** This node's version time; undefined until its clock is compared with a peer's. */
  readonly nowMs?: (() => number | undefined) | undefined;
  /** Whether this node runs from a copy of its data directory, and is still comparing it. */
  readonly isCopy?: (() => boolean) | undefined;
  /** Whether this node lost data in a key's slot, and has not recovered it. */
  readonly hasLostKey?: ((namespace: number, token: number) => boolean) | undefined;
  /** Whether this node lost data in a key's slot, and another owner is alive to serve it. */
  readonly isReadElsewhere?: ((namespace: number, token: number) => boolean) | undefined;
}

/** Unlike a superseded record, a refused set may hold news, so its hint must not be dropped. */
const SET_REFUSED: DataReply = {
  kind: 'failed',
  code: 'KV_UNAVAILABLE',
  message: 'the set has a value from before the purge watermark; repair the key',
};

const UPKEEP_BEHIND: DataReply = {
  kind: 'failed',
  code: 'KV_OVERLOADED',
  message: "overloaded: the replica's upkeep is behind its writes; slow down and retry",
};

type Done = (reply: DataReply) => void;

/** An admitted request's cluster view, token and deadline. */
interface AdmittedRequest {
  readonly view: ClusterView;
  readonly token: number;
  readonly deadlineMs: number;
}

/**
 * Serves reads and writes for the keys that this node owns under its latest placement.
 *
 * Fencing works in both directions. A request planned before the last ownership change is rejected.
 * A request from a newer epoch waits, within its deadline, for this node to catch up.
 */
export class Replica implements ReplicaService {
  readonly #parts: ReplicaParts;
  #served = 0;
  #written = 0;
  #hintReceivedMs = -Infinity;
  #namespaces: { readonly view: ClusterView; readonly byId: Map<number, Namespace> } | undefined;

  constructor(parts: ReplicaParts) {
    this.#parts = parts;
  }

  /** Foreground requests served since startup. A large value counts as several, and a hint as none. */
  served(): number {
    return this.#served;
  }

  /** The part of `served` that clients' writes caused. */
  written(): number {
    return this.#written;
  }

  /** The monotonic time at which this replica last accepted a hint. */
  hintReceivedMs(): number {
    return this.#hintReceivedMs;
  }

  handle(request: DataRequest, remainingMs: number, done: Done): void {
    const { clock, background, store } = this.#parts;
    const gate = background?.writes;
    if (gate?.isSlowing !== true) {
      this.#admit(request, remainingMs, done);
      return;
    }
    const deadlineMs = clock.monotonicMs() + remainingMs;
    const admit = (): void => this.#admit(request, deadlineMs - clock.monotonicMs(), done);
    const lookup = { gate, store, wallMs: clock.wallMs(), deadlineMs };
    void fedBacklogs(lookup, request).then((backlogs) => {
      const waitMs = gate.admit(backlogs, Math.max(0, remainingMs / 2));
      if (waitMs === 0) admit();
      else if (waitMs === undefined) done(UPKEEP_BEHIND);
      else clock.after(waitMs, admit);
    });
  }

  #admit(request: DataRequest, remainingMs: number, done: Done): void {
    if (remainingMs <= 0) {
      done({
        kind: 'failed',
        code: 'timeout',
        message: 'the request expired before it started',
      });
      return;
    }
    const deadlineMs = this.#parts.clock.monotonicMs() + remainingMs;
    const view = this.#parts.metadata.current();
    if (view === undefined) {
      done(failure(notJoined()));
      return;
    }
    if (request.epoch > view.metadata.epoch) {
      this.#catchUp(request, deadlineMs, done);
      return;
    }
    if (request.kind === 'serial') {
      this.#serveSerial(request, deadlineMs, done);
      return;
    }
    const token = tokenOf(request.key);
    if (!this.#owns(view, request, token)) {
      done({ kind: 'fenced', epoch: view.metadata.epoch });
      return;
    }
    this.#serve(request, { view, token, deadlineMs }, done);
  }

  #serveSerial(request: SerialRequest, deadlineMs: number, done: Done): void {
    const { serial } = this.#parts;
    if (request.key.length > 0) this.#served += 1;
    if (asksVote(request.body)) this.#countWrite(0);
    if (serial !== undefined) serial(request, deadlineMs, (reply) => done(reply));
    else done(failure(new KvError('KV_WRONG_MODE', 'this replica serves no serial namespaces')));
  }

  #catchUp(request: DataRequest, deadlineMs: number, done: Done): void {
    const { clock, metadata } = this.#parts;
    void metadata.catchUp(request.epoch, deadlineMs - clock.monotonicMs()).then(
      ({ metadata: state }) => {
        // A forgotten node is about to stop, and its reply could stand in for a survivor's.
        const retired = refuseRetired(state, memberOf(state, this.#parts.ownId));
        if (retired !== undefined) done(failure(retired));
        // Repeat all checks, because the new epoch may have moved the key.
        else this.#admit(request, deadlineMs - clock.monotonicMs(), done);
      },
      (error: unknown) => {
        done(failure(expected(error)));
      },
    );
  }

  #owns(view: ClusterView, request: DataRequest, token: number): boolean {
    if (request.epoch < view.metadata.placementEpoch) return false;
    if (this.#namespaces?.view !== view)
      this.#namespaces = {
        view,
        byId: new Map(view.metadata.namespaces.map((one) => [one.id, one])),
      };
    const namespace = this.#namespaces.byId.get(request.namespace);
    if (namespace === undefined) return false;
    // Any write owner may serve a moving token. The coordinator plans with the same placement, so
    // it knows which owners to read from.
    return view.ownersOf(namespace, token).write.includes(this.#parts.ownId);
  }

  #serve(
    request: Exclude<DataRequest, SerialRequest>,
    admitted: AdmittedRequest,
    done: Done,
  ): void {
    if (request.kind !== 'write' || request.background !== true) this.#served += 1;
    switch (request.kind) {
      case 'write':
        this.#write(request, admitted, done);
        return;
      case 'read':
        this.#read(request, admitted, done);
        return;
      case 'assign':
        this.#assign(request, admitted, done);
        return;
      case 'discard':
        this.#discard(request, admitted, done);
    }
  }

  #write(request: WriteRequest, { view, token, deadlineMs }: AdmittedRequest, done: Done): void {
    const refusal = refusalOf(request, view);
    if (refusal !== undefined) {
      done(failure(refusal));
      return;
    }
    const forgotten = this.#supersedeIfTooOld(request, view);
    if (forgotten !== undefined) {
      done(this.#toRefusal({ kind: 'superseded', version: forgotten }));
      return;
    }
    const { namespace, key, record, repair, reportsNew } = request;
    const priority = request.background === true ? 'background' : 'live';
    if (priority === 'live') this.#countBytes(record);
    if (priority === 'live' && !repair) this.#countWrite(record.length);
    // A replica that lost data cannot show that it had no newer version, and says so in its reply.
    // That matters only for a client's write of a plain record: sibling sets merge.
    const isRecovering =
      this.#parts.hasLostKey?.(namespace, token) === true &&
      !(repair || priority === 'background' || isSetRecord({ header: record }));
    this.#parts.store.apply(
      { namespace, token, key, record, repair, reportsNew, priority, deadlineMs },
      (outcome) => {
        if (priority === 'background' && !repair) this.#noteHint(outcome, namespace);
        const moved = this.#fenceIfMoved(view);
        if (moved !== undefined) done(moved);
        else if (outcome.kind === 'superseded' && isSetRecord({ header: record }))
          done(SET_REFUSED);
        else
          done(
            outcome.kind === 'written'
              ? this.#confirmWrite(record, outcome.isNew, isRecovering)
              : this.#toRefusal(outcome),
          );
      },
    );
  }

  #noteHint({ kind }: ApplyOutcome, namespace: number): void {
    // Repairs wait while hints arrive. The read repairs of serial mode look like hints and never
    // end under load, so they do not count.
    if (this.#namespaces?.byId.get(namespace)?.mode === 'serial') return;
    if (kind === 'written' || kind === 'superseded')
      this.#hintReceivedMs = this.#parts.clock.monotonicMs();
  }

  #countWrite(bytes: number): void {
    this.#written += 1 + Math.floor(bytes / LIMITS.clientRequestBytes);
  }

  #countBytes({ length }: Uint8Array): void {
    this.#served += Math.floor(length / LIMITS.clientRequestBytes);
  }

  #assign(request: AssignRequest, admitted: AdmittedRequest, done: Done): void {
    assignDot(this.#parts, { request, ...admitted }, (outcome) => {
      const moved = this.#fenceIfMoved(admitted.view);
      if (moved !== undefined) done(moved);
      else if (outcome.kind !== 'assigned') done(this.#toRefusal(outcome));
      else done({ kind: 'value', record: outcome.record.encoded, stamp: this.#parts.hlc.read() });
    });
  }

  /**
   * Fences a request that was admitted before a placement change.
   *
   * Once this node applies a rebalance step, it confirms and serves nothing planned earlier. A
   * transfer from this node therefore includes every write it confirmed under older plans.
   */
  #fenceIfMoved(view: ClusterView): DataReply | undefined {
    const now = this.#parts.metadata.current()?.metadata;
    if (now === undefined || now.placementEpoch <= view.metadata.epoch) return undefined;
    return { kind: 'fenced', epoch: now.epoch };
  }

  #discard(
    { namespace, key }: DiscardRequest,
    { token, deadlineMs }: AdmittedRequest,
    done: Done,
  ): void {
    const change = {
      namespace,
      token,
      key,
      expected: 'corrupt',
      by: undefined,
      deadlineMs,
    } as const;
    this.#parts.store.swap(change, (outcome) => {
      const isDone = outcome.kind === 'written';
      done(isDone ? { kind: 'written', stamp: this.#parts.hlc.read() } : this.#toRefusal(outcome));
    });
  }

  /**
   * Returns a version that supersedes a client write so old that tombstones of its age may be
   * purged.
   *
   * A running repair may already have compared the owners. If the write then reached only some of
   * them, it would be mistaken for a deleted record whose tombstone was purged. The issuer restamps
   * above the returned version, which is too recent to be purged soon, yet in the past for every
   * clock within the skew limit.
   */
  #supersedeIfTooOld(
    { namespace, record, repair, background }: WriteRequest,
    view: ClusterView,
  ): Version | undefined {
    const nowMs = this.#parts.nowMs?.();
    if (repair || background === true || nowMs === undefined) return undefined;
    const { settings } = view.metadata;
    // A repeated write sends its set again, with the version that it had.
    const ageMs = isSetRecord({ header: record })
      ? graceAgeAt(settings, nowMs, this.#namespaces?.byId.get(namespace)?.graceMs)
      : forgottenAgeAt(settings, nowMs);
    if (versionOfRecord(record).ms > nowMs - ageMs) return undefined;
    return highestOf(Math.floor(nowMs - settings.clockSkewMaxMs));
  }

  /**
   * Confirms a durable write. The clock merges the timestamp only now, after the store has verified
   * the record.
   */
  #confirmWrite(record: Uint8Array, isNew: true | undefined, isRecovering: boolean): DataReply {
    const { hlc } = this.#parts;
    hlc.observe(versionOfRecord(record));
    const stamp = hlc.read();
    return isRecovering
      ? { kind: 'written', stamp, isRecovering }
      : { kind: 'written', stamp, isNew };
  }

  /** Builds the reply for a change that was not applied. */
  #toRefusal(outcome: Exclude<ApplyOutcome, { readonly kind: 'written' }>): DataReply {
    const { hlc } = this.#parts;
    switch (outcome.kind) {
      case 'superseded':
        hlc.observe(outcome.version);
        return { kind: 'superseded', version: outcome.version, stamp: hlc.read() };
      case 'corrupt':
        return { kind: 'corrupt' };
      case 'overloaded':
        return overloaded('writes');
      case 'failed':
        return failure(outcome.error);
    }
  }

  #read(request: ReadRequest, admitted: AdmittedRequest, done: Done): void {
    const { hlc, expiry, store } = this.#parts;
    const { view, token, deadlineMs } = admitted;
    hlc.observe(request.stamp);
    if (request.expiredMs !== undefined && request.expiredMs > expiry.watermarkMs()) {
      void expiry.raiseWatermark(request.expiredMs).then((error) => {
        if (error === undefined) this.#read({ ...request, expiredMs: undefined }, admitted, done);
        else done(failure(error));
      });
      return;
    }
    if (!view.metadata.opened) {
      done(this.#toReply(request, { kind: 'missing' }));
      return;
    }
    const { namespace, key } = request;
    // A replica that lost the key never counts towards a quorum, whose coordinator may reach owners
    // that this node takes for down. It answers a single-replica read if no other owner is alive.
    const refuses = request.needsOne ? this.#parts.isReadElsewhere : this.#parts.hasLostKey;
    if (refuses?.(namespace, token) === true) {
      const message = unrecoveredText(this.#parts.isCopy?.());
      done(failure(new KvError('KV_NOT_READY', message)));
      return;
    }
    const query = { namespace, token, key, deadlineMs, skipsCache: request.skipsCache };
    // The index holds a large value's head, so only the whole record shows damage to the value.
    if (request.mode === 'value' || request.skipsCache === true)
      store.read(query, (outcome) => {
        done(this.#fenceIfMoved(view) ?? this.#toReply(request, outcome));
      });
    else
      store.readHead(query, (outcome) => {
        done(this.#fenceIfMoved(view) ?? this.#toReply(request, outcome));
      });
  }

  #toReply({ mode }: ReadRequest, outcome: ReadOutcome<StoredRecord | RecordHead>): DataReply {
    const { hlc, expiry } = this.#parts;
    const expiredMs = expiry.watermarkMs();
    switch (outcome.kind) {
      case 'found': {
        const { record } = outcome;
        hlc.observe(record.version);
        if (mode !== 'value' || !('encoded' in record))
          return { kind: 'digest', digest: digestOf(record), stamp: hlc.read(), expiredMs };
        this.#countBytes(record.encoded);
        return { kind: 'value', record: record.encoded, stamp: hlc.read(), expiredMs };
      }
      case 'missing':
        if (mode === 'value')
          return { kind: 'value', record: undefined, stamp: hlc.read(), expiredMs };
        return { kind: 'digest', digest: undefined, stamp: hlc.read(), expiredMs };
      case 'corrupt':
        return { kind: 'corrupt' };
      case 'overloaded':
        return overloaded('reads');
      case 'failed':
        return failure(outcome.error);
    }
  }
}

/**
 * Validates a write without consulting the store. The value limit is left to the coordinator: if it
 * were lowered during a write, some replicas would store a value that the others refuse.
 */
function refusalOf({ key }: WriteRequest, view: ClusterView): KvError | undefined {
  if (!view.metadata.opened)
    return new KvError('KV_NOT_READY', 'the cluster is not open for writes yet');
  if (key.length === 0 || key.length > LIMITS.keyBytes)
    return new KvError('KV_KEY_INVALID', `a key of ${key.length} bytes`);
  return undefined;
}

function failure({ code, message }: KvError): DataReply {
  return { kind: 'failed', code, message };
}

function overloaded(what: string): DataReply {
  return {
    kind: 'failed',
    code: 'KV_OVERLOADED',
    message: `too many ${what} are waiting for the store`,
  };
}
