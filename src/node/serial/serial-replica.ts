import { expected, KvError } from '../../core/errors.js';
import type { DataReply } from '../../core/messages.js';
import type { ClientRequest, ClientResult } from '../../core/operations.js';
import { tokenOf } from '../../core/ring/token.js';
import type {
  BareCommit,
  PartitionRequest,
  SerialReplyBody,
  SerialRequest,
} from '../../core/serial/serial-messages.js';
import type { RecordsQuery, SnapshotStep } from '../../core/serial/snapshot-messages.js';
import type { PartitionAddress } from '../../core/serial/state-format.js';
import type { Step, StepResult } from '../../core/serial/steps.js';
import type { HlcService } from '../../core/version/hlc.js';
import { unrecoveredText } from '../../wording/recovery-text.js';
import type { ContextParts } from '../services.js';
import type { Acceptor, OnReply } from './paxos/acceptor.js';
import type { CommitQueue } from './paxos/commit-queue.js';
import type { Register, Registers } from './paxos/registers.js';
import type { RangeState } from './handover/range-state.js';
import type { SnapshotReplica } from './snapshots/snapshot-replica.js';
import type { StepTask } from './transactions/resolver.js';
import { stepDeadlineMs } from './transactions/attempt.js';

export interface SerialReplicaParts extends ContextParts<'clock' | 'metadata'> {
  readonly hlc: HlcService;
  readonly readiness: { failure(): KvError | undefined };
  readonly recovery: { hasLostKey(namespace: number, token: number): boolean; isCopy(): boolean };
  readonly isOwned: (address: PartitionAddress) => boolean;
  readonly registers: Registers;
  readonly acceptor: Acceptor;
  readonly ranges: RangeState;
  readonly snapshots: Pick<SnapshotReplica, 'handle'>;
  /** Holds commits outside their registers, until a vote needs a sync anyway. */
  readonly heldCommits: CommitQueue;
  readonly execute: (
    request: ClientRequest,
    remainingMs: number,
    done: (result: ClientResult | KvError) => void,
  ) => void;
  readonly step: (task: StepTask, step: Step) => Promise<StepResult>;
}

/** A request about one partition. */
interface PendingRequest {
  readonly request: SerialRequest;
  readonly body: PartitionRequest;
  readonly deadlineMs: number;
  readonly done: OnReply;
}

/** Fences serial requests by placement epoch and passes them to their partition's register. */
export class SerialReplica {
  readonly #parts: SerialReplicaParts;

  constructor(parts: SerialReplicaParts) {
    this.#parts = parts;
  }

  /** Serves a request whose epoch this node has applied. Calls `done` exactly once. */
  handle(request: SerialRequest, deadlineMs: number, done: (reply: DataReply) => void): void {
    const { acceptor } = this.#parts;
    const reply = (body: SerialReplyBody | KvError): void => {
      // Check the fence again before replying. A handover may have listed this node's state since
      // the request arrived, so a vote that was in flight must not count.
      done(this.fenceOf(request) ?? this.#replyOf(body));
    };
    if (acceptor.isOpen) this.#handle(request, deadlineMs, reply);
    else
      void acceptor.open().then(
        () => {
          this.#handle(request, deadlineMs, reply);
        },
        (error: unknown) => {
          reply(expected(error));
        },
      );
  }

  /**
   * Returns `fenced` for a request from before the last placement change. A commit passes, because
   * a decision stays valid, and so does a forwarded request, which is planned afresh.
   */
  fenceOf({ epoch, body: { kind } }: SerialRequest): DataReply | undefined {
    const now = this.#parts.metadata.current()?.metadata;
    if (now === undefined || epoch >= now.placementEpoch) return undefined;
    if (kind === 'commit' || kind === 'commits' || kind === 'forward' || kind === 'step')
      return undefined;
    return { kind: 'fenced', epoch: now.epoch };
  }

  #replyOf(body: SerialReplyBody | KvError): DataReply {
    return body instanceof KvError
      ? { kind: 'failed', code: body.code, message: body.message }
      : { kind: 'serial', stamp: this.#parts.hlc.read(), body };
  }

  #handle(request: SerialRequest, deadlineMs: number, done: OnReply): void {
    const { ranges, clock, execute } = this.#parts;
    const { namespace, body } = request;
    if (this.fenceOf(request) !== undefined) {
      done(moved());
      return;
    }
    switch (body.kind) {
      case 'forward':
        execute(body.request, deadlineMs - clock.monotonicMs(), (result) => {
          done({ kind: 'result', result });
        });
        return;
      case 'step':
        void this.#parts
          .step(
            {
              namespace,
              partition: request.key,
              deadlineMs: stepDeadlineMs({ deadlineMs }, clock.monotonicMs()),
              isForwarded: true,
            },
            body.step,
          )
          .then((result): SerialReplyBody => ({ kind: 'stepped', result }), stepFailure)
          .then(done);
        return;
      case 'list-open':
      case 'list-heads':
      case 'list-receipts':
      case 'adopt':
        void ranges.handle(namespace, body).then(done, (error: unknown) => {
          done(expected(error));
        });
        return;
      case 'snapshot':
      case 'records':
        void this.#snapshotReply(namespace, body).catch(expected).then(done);
        return;
      case 'commits':
        this.#parts.heldCommits.add(() => {
          this.#commitEach({ request, deadlineMs, done }, body.commits);
        });
        return;
      case 'inspect':
      case 'prepare':
      case 'accept':
      case 'offer':
      case 'decide':
      case 'amend':
      case 'commit':
      case 'fetch':
        this.#enter({ request, body, deadlineMs, done });
    }
  }

  /** After a failed write, the disk may hold a vote that memory does not show. */
  async #snapshotReply(
    namespace: number,
    body: SnapshotStep | RecordsQuery,
  ): Promise<SerialReplyBody | KvError> {
    return this.#parts.readiness.failure() ?? (await this.#parts.snapshots.handle(namespace, body));
  }

  #commitEach(
    { request, deadlineMs, done }: Omit<PendingRequest, 'body'>,
    commits: readonly BareCommit[],
  ): void {
    const { epoch, namespace } = request;
    const missed: number[] = [];
    let left = commits.length;
    if (left === 0) done({ kind: 'committed', missed });
    for (const [at, { partition: key, ballot, version }] of commits.entries()) {
      const body = {
        kind: 'commit',
        ballot,
        version,
        proposal: undefined,
        isNeeded: false,
      } as const;
      const count: OnReply = (reply) => {
        if (reply instanceof KvError || reply.kind !== 'done') missed.push(at);
        left -= 1;
        if (left === 0) done({ kind: 'committed', missed });
      };
      const one = { kind: 'serial', epoch, namespace, key, body } as const;
      this.#enter({ request: one, body, deadlineMs, done: count });
    }
  }

  #enter(pending: PendingRequest): void {
    const register = this.#registerOf(pending.request);
    if (register === undefined) pending.done(moved());
    else if (register.enter()) this.#answer(register, pending, undefined);
    else {
      const refusal = register.wait(() => {
        const isMoved = !this.#owns(register) || this.fenceOf(pending.request) !== undefined;
        this.#answer(register, pending, isMoved ? moved() : undefined);
      });
      if (refusal !== undefined) pending.done(refusal);
    }
  }

  /** Answers a request that holds its register's mutex. */
  #answer(register: Register, pending: PendingRequest, refused: KvError | undefined): void {
    const leave: OnReply = (body) => {
      this.#parts.registers.leave(register);
      pending.done(body);
    };
    const refusal = refused ?? this.#refusalOf(register.address, pending);
    if (refusal === undefined) this.#parts.acceptor.handle(register, pending.body, leave);
    else leave(refusal);
  }

  /** Returns undefined if this node does not own the partition. */
  #registerOf({ namespace, key: partition }: SerialRequest): Register | undefined {
    const { registers, isOwned } = this.#parts;
    const register = registers.find({ namespace, partition });
    if (register !== undefined) return this.#owns(register) ? register : undefined;
    const address = { namespace, token: tokenOf(partition), partition };
    return isOwned(address) ? registers.of(address) : undefined;
  }

  #owns(register: Register): boolean {
    const { metadata, isOwned } = this.#parts;
    const epoch = metadata.current()?.metadata.epoch ?? 0;
    if (register.ownedEpoch !== epoch && isOwned(register.address)) register.ownedEpoch = epoch;
    return register.ownedEpoch === epoch;
  }

  #refusalOf(
    { namespace, token }: PartitionAddress,
    { body: { kind, isUnanimous }, deadlineMs }: PendingRequest,
  ): KvError | undefined {
    const { readiness, recovery, clock } = this.#parts;
    // After a failed write, the disk may hold a vote that memory does not show.
    const failure = readiness.failure();
    if (failure !== undefined || kind === 'commit') return failure;
    if (clock.monotonicMs() > deadlineMs)
      return new KvError('KV_READ_TIMEOUT', 'the request timed out waiting for its partition');
    // A replica that lost data may have forgotten its votes, so it takes part only in a ballot that
    // needs every voter.
    if (isUnanimous === true && kind !== 'fetch') return undefined;
    if (!recovery.hasLostKey(namespace, token)) return undefined;
    return new KvError('KV_NOT_READY', unrecoveredText(recovery.isCopy()));
  }
}

/** A failed reply has no room for an error's reason. */
function stepFailure(thrown: unknown): SerialReplyBody | KvError {
  const error = expected(thrown);
  return error.reason === 'cut-off' ? { kind: 'result', result: error } : error;
}

function moved(): KvError {
  return new KvError('KV_EPOCH_CHANGED', 'the owners of the partition have changed');
}
