import { expected, KvError } from '../../core/errors.js';
import { isAvailable } from '../../core/features.js';
import { LIMITS } from '../../core/limits.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import {
  spansPartitions,
  isWrite,
  type ClientRequest,
  type ClientResult,
  type SnapshotRequest,
  type WriteRequest,
  withWarnings,
} from '../../core/operations.js';
import { LAST_ATTEMPT_MS } from '../../core/retry/retry-schedule.js';
import { partitionOf, tokenOf } from '../../core/ring/token.js';
import type { PartitionRange } from '../../core/serial/serial-messages.js';
import type { PartitionAddress } from '../../core/serial/state-format.js';
import { DEFAULT_SETTINGS } from '../../core/settings.js';
import { valueRefusal } from '../../core/size-refusals.js';
import { snapshotBytes, valuesRefusal, type PartitionSnapshot } from '../../core/snapshot.js';
import type { Transaction } from '../../core/transaction.js';
import type { StoredRecord } from '../../core/version/record.js';
import type { TraceView } from '../../core/views/trace-views.js';
import { assert } from '../../stdx/assert.js';
import { equalBytes, utf8Encode } from '../../stdx/bytes.js';
import { ChurnMap } from '../../stdx/churn-map.js';
import type { ReplicaPlan } from '../routing/replica-plan.js';
import { neededIn } from '../routing/requirement.js';
import type { TraceRecorder } from '../routing/trace-recorder.js';
import type { CompletedCommand, Submission } from './paxos/batch.js';
import { CallCopies } from './transactions/call-copies.js';
import { useOf, type Command, type Effect, type Fallback, type Write } from './paxos/commands.js';
import { mayShrink } from './paxos/shrinking.js';
import { forward, forwardingOf, hedgeForward, isFailure, type ForwardRoute } from './forwarding.js';
import { nameOf, type Register } from './paxos/registers.js';
import { Proposer } from './paxos/proposer.js';
import { FUNCTION_HASH, encodeId, hashOf } from './receipts/receipts.js';
import { withClaim } from './receipts/repeats.js';
import { missingQuorumOf, unlessFrozen } from './transactions/quorum-checks.js';
import { Resolver, type RunStep } from './transactions/resolver.js';
import { failAsRead, withOutcome } from './paxos/round-failure.js';
import type { ProposerParts } from './paxos/round.js';
import { SERIAL_LIMITS } from './serial-limits.js';
import type { ScannedRange } from './paxos/range-read.js';
import { StepRouter } from './transactions/step-router.js';
import { votersOf, type Voters } from './paxos/voters.js';
import { readSnapshot } from './transactions/snapshot-read.js';
import { TransactionCoordinator } from './transactions/transaction-coordinator.js';

/** A validated client request. Times are monotonic. */
export interface SerialOperation {
  readonly request: ClientRequest;
  readonly startMs: number;
  readonly deadlineMs: number;
  readonly trace: TraceRecorder | undefined;
  readonly isForwarded?: boolean;
}

/** A key's decided record, and the replicas that were read. */
export interface HealingRead {
  readonly record: StoredRecord | undefined;
  readonly route: { readonly plan: ReplicaPlan };
}

interface ScanQuery {
  readonly namespace: number;
  readonly key: Uint8Array;
  readonly range: PartitionRange;
  readonly deadlineMs: number;
}

/** An operation's effect, and the ballot that decided it. */
interface Ending {
  readonly effect: Effect;
  readonly round: { readonly voters: Voters; acks(): readonly string[] };
}

type Done = (result: ClientResult | KvError) => void;

/** Who waits for an operation, and may take it back. */
type Caller = Pick<Submission, 'reroute'> & { readonly done: Done };

/** An operation that this node coordinates. */
interface Job extends Caller {
  readonly address: PartitionAddress;
  readonly operation: SerialOperation;
}

const NO_KEY = {
  kind: 'read',
  found: false,
  value: undefined,
  version: undefined,
  expiresAtMs: undefined,
} as const;

/** Coordinates the operations of serial namespaces, with one proposer per busy partition. */
export class SerialCoordinator {
  readonly #parts: ProposerParts;
  readonly #proposers = new ChurnMap<string, Proposer>();
  readonly #resolver: Resolver;
  readonly #transactions: TransactionCoordinator;
  readonly #snapshots = new CallCopies<PartitionSnapshot>();
  /** Runs one step of a transaction across partitions. */
  readonly step: RunStep;

  constructor(parts: ProposerParts) {
    this.#parts = parts;
    const steps = new StepRouter(parts, (address, submission) => this.#submit(address, submission));
    this.step = (task, step) => {
      const running = steps.run(task, step);
      // A `decide` that is given up might still be sent, and commit.
      return step.kind === 'decide' ? running : unlessFrozen(parts.context, task, running);
    };
    this.#resolver = new Resolver(parts, this.step);
    this.#transactions = new TransactionCoordinator(
      { context: parts.context, step: this.step, resolver: this.#resolver },
      parts.counters.transactions,
    );
  }

  /** Runs a client's operation here, or forwards it. Calls `done` exactly once. */
  execute(namespace: Namespace, operation: SerialOperation, done: Done): void {
    const address = addressOf(namespace.id, operation.request.key);
    const route = this.#routeOf(namespace, address, operation);
    if (route instanceof KvError) {
      done(route);
      return;
    }
    if (route === undefined) {
      const reroute = (mayApply: boolean): boolean =>
        this.#reroute(namespace, operation, { address, mayApply, done });
      this.#coordinate(address, operation, { done, reroute });
      return;
    }
    const repeatable = { ...operation, request: route.request };
    const first = (end: Done): void => {
      this.#forward({ namespace, address, ...route }, repeatable, end);
    };
    // A second copy finds a new route, which avoids the owner that has fallen silent.
    const again = (end: Done): void => {
      this.execute(namespace, repeatable, end);
    };
    if (route.isNeeded) first(done);
    else hedgeForward(this.#parts, { nodeId: route.nodeId, address, first, again }, done);
  }

  /**
   * Forwards a waiting operation after a lost ballot, and returns whether it did. An operation that
   * was already proposed keeps its id, so the other owner treats it as a retry.
   */
  #reroute(
    namespace: Namespace,
    operation: SerialOperation,
    {
      address,
      mayApply,
      done,
    }: { readonly address: PartitionAddress; readonly mayApply: boolean; readonly done: Done },
  ): boolean {
    // A proposed write without a version would get a new id on the other owner, and could apply
    // twice.
    if (mayApply && isWrite(operation.request) && operation.request.version === undefined)
      return false;
    const route = this.#routeOf(namespace, address, operation);
    if (route === undefined || route instanceof KvError) return false;
    this.#parts.context.clock.after(0, () => {
      this.execute(
        namespace,
        { ...operation, request: route.request },
        afterAttempt(mayApply, done),
      );
    });
    return true;
  }

  #routeOf(
    namespace: Namespace,
    address: PartitionAddress,
    { request, isForwarded = false }: SerialOperation,
  ): ForwardRoute | KvError | undefined {
    try {
      // Passing on a forwarded request could make it circle.
      const avoidsSelf = !isForwarded && this.#parts.hlc.isCeilingLate();
      return forwardingOf(this.#parts, namespace, { address, request, avoidsSelf });
    } catch (error) {
      return expected(error);
    }
  }

  #forward(
    route: ForwardRoute & { readonly namespace: Namespace; readonly address: PartitionAddress },
    operation: SerialOperation,
    done: Done,
  ): void {
    const { namespace, address, nodeId, isOptional } = route;
    const { deadlineMs } = operation;
    const { clock } = this.#parts.context;
    const sentMs = clock.monotonicMs();
    forward(this.#parts, { deadlineMs, ...route }, (result) => {
      if (!isFailure(result) || result.code === 'KV_CONTENDED') {
        done(result);
        return;
      }
      if (!isOptional) {
        // The home's next owner takes it, or this node if all have failed.
        const isOwnFault = this.#parts.failedOwners.note(nodeId, result, { sentMs, deadlineMs });
        if (!isOwnFault || deadlineMs - clock.monotonicMs() < LAST_ATTEMPT_MS) done(result);
        else this.execute(namespace, operation, afterAttempt(result.outcome === 'unknown', done));
        return;
      }
      // This node may succeed where that owner failed, for example because of its clock.
      this.#parts.contended.delete(address);
      const mayApply = result.outcome === 'unknown';
      if (mayApply && deadlineMs - clock.monotonicMs() < LAST_ATTEMPT_MS) done(result);
      else this.#coordinate(address, operation, { done: afterAttempt(mayApply, done) });
    });
  }

  #coordinate(address: PartitionAddress, operation: SerialOperation, caller: Caller): void {
    const { request } = operation;
    const { done } = caller;
    if (
      request.kind === 'snapshot' &&
      (spansPartitions(request) || (request.turn?.holdMs ?? 0) > 0)
    ) {
      this.#answer(operation, this.#readAcross(address, operation, request), done);
      return;
    }
    let command: Command;
    try {
      command = this.#commandOf(request);
    } catch (error) {
      done(expected(error));
      return;
    }
    const job = { address, operation, ...caller };
    if (request.kind !== 'transact' || command.kind !== 'write') {
      this.#runHere(job, command);
      return;
    }
    const write = command;
    const anchor =
      request.anchorKey === undefined ? address.partition : partitionOf(request.anchorKey);
    if (request.id === undefined || !this.#hasClaims()) this.#write(job, write, anchor);
    else
      void this.#claim(job, request.id, { write, anchor }).then(
        (claimed) => this.#write(job, withClaim(write, anchor, claimed), claimed),
        (error: unknown) => done(withOutcome(expected(error), false)),
      );
  }

  /** Returns the partition that keeps an id's receipt: `anchor`, unless a call has chosen another. @throws KvError */
  async #claim(
    { address: { namespace }, operation: { deadlineMs, trace } }: Job,
    id: string,
    { write, anchor }: { readonly write: Write; readonly anchor: Uint8Array },
  ): Promise<Uint8Array> {
    // A claim for a lost range would also fail the id's later calls with other keys.
    const missing = missingQuorumOf(this.#parts.context, { namespace, partition: anchor });
    if (missing !== undefined) throw missing;
    const mayFree = useOf(write) === 'delete' || mayShrink(write);
    const partition = partitionOf(utf8Encode(id));
    const result = await this.step(
      { namespace, partition, deadlineMs, trace },
      { kind: 'claim', id: write.id, anchor, mayFree },
    );
    assert(result.kind === 'claimed', 'a claim names the anchor');
    return result.anchor;
  }

  #write(job: Job, write: Write, anchor: Uint8Array): void {
    const { address, operation, done } = job;
    if (spansPartitions(operation.request) || !equalBytes(anchor, address.partition))
      this.#answer(operation, this.#writeAcross(job, write, anchor), done);
    else this.#runHere(job, write);
  }

  /** Runs a command that needs only its own partition. */
  #runHere({ address, operation, reroute, done }: Job, command: Command): void {
    const { deadlineMs, trace } = operation;
    this.#submit(address, {
      command,
      deadlineMs,
      trace,
      reroute,
      done: (result) => {
        done(result instanceof KvError ? result : this.#resultOf(operation, result));
      },
    });
  }

  #answer(operation: SerialOperation, ending: Promise<Ending>, done: Done): void {
    void ending.then(
      (ended) => done(this.#resultOf(operation, ended)),
      (error: unknown) => done(expected(error)),
    );
  }

  async #writeAcross(
    { address, operation }: Job,
    write: Write,
    anchor: Uint8Array,
  ): Promise<Ending> {
    const { deadlineMs, trace } = operation;
    // Nothing may fail after the commit, so the result shows the voters of the first key.
    const voters = votersOf(this.#parts.context.plans(), address);
    const task = { namespace: address.namespace, deadlineMs, trace };
    const { effect, acks } = await this.#transactions.transact(task, write, anchor);
    return { effect, round: { voters, acks: () => acks } };
  }

  async #readAcross(
    address: PartitionAddress,
    operation: SerialOperation,
    request: SnapshotRequest,
  ): Promise<Ending> {
    const { context } = this.#parts;
    const { deadlineMs, trace } = operation;
    const voters = votersOf(context.plans(), address);
    const read = (keys: readonly Uint8Array[], keysOnly: boolean): Promise<PartitionSnapshot> => {
      const part = { ...request, key: keys[0]!, keys, keysOnly, trace: false, turn: undefined };
      const reading = this.#readPart(voters.namespace, {
        ...operation,
        request: part,
        trace: undefined,
      });
      return unlessFrozen(context, { partition: partitionOf(part.key), ...task }, reading);
    };
    const parts = {
      context,
      step: this.step,
      transactions: this.#transactions,
      copies: this.#snapshots,
      read,
    };
    const task = { namespace: address.namespace, deadlineMs, trace };
    const snapshot = await readSnapshot(parts, task, request).catch(failAsRead);
    return { effect: { kind: 'snapshot', snapshot }, round: { voters, acks: () => [] } };
  }

  async #readPart(namespace: Namespace, operation: SerialOperation): Promise<PartitionSnapshot> {
    const result = await new Promise<ClientResult | KvError>((done) => {
      this.execute(namespace, operation, done);
    });
    if (result instanceof KvError) throw result;
    assert(result.kind === 'read' && result.snapshot !== undefined, 'it has read a snapshot');
    return result.snapshot;
  }

  /** Lets the commands that wait for an intent go on as soon as this node's replica sees it end. */
  noteLockTable({ address, lastLockTable }: Register): void {
    this.#proposers.get(nameOf(address))?.noteLockTable(lastLockTable);
  }

  /** Ends the intents that a partition has now. @throws KvError */
  async endIntents(namespace: number, partition: Uint8Array): Promise<void> {
    await this.#resolver.endIntents({ namespace, partition });
  }

  /** Ends a partition's intents, and its outcomes up to `dueMs`. Then settles it. @throws KvError */
  async finish(namespace: number, partition: Uint8Array, dueMs: number): Promise<void> {
    const areGone = await this.#resolver.endOutcomes({ namespace, partition }, dueMs);
    await this.endIntents(namespace, partition);
    // A settle would only log a stuck lock table again.
    if (!areGone) throw new KvError('KV_UNAVAILABLE', 'an intent could not be resolved');
    await this.settle(namespace, partition);
  }

  #hasClaims(): boolean {
    const settings = this.#parts.context.metadata.current()?.metadata.settings;
    return isAvailable(settings ?? DEFAULT_SETTINGS, 'namespaceIds');
  }

  /** Commits every earlier proposal of a partition on a quorum, or rules it out. @throws KvError */
  async settle(namespace: number, partition: Uint8Array): Promise<void> {
    const address = addressOf(namespace, partition);
    const result = await this.#settle(address, undefined);
    // Lost or corrupt state may leave no quorum. Asking every voter finds all surviving votes.
    if (result instanceof KvError && (await this.#settle(address, 'unanimous')) instanceof KvError)
      throw result;
  }

  /** Gives a moving partition's highest vote to its next owners, and decides nothing. @throws KvError */
  async carry(namespace: number, partition: Uint8Array): Promise<void> {
    const result = await this.#settle(addressOf(namespace, partition), 'carry');
    if (result instanceof KvError) throw result;
  }

  #settle(
    address: PartitionAddress,
    fallback: Fallback | undefined,
  ): Promise<CompletedCommand | KvError> {
    const deadlineMs = this.#parts.context.clock.monotonicMs() + LIMITS.requestMs;
    return new Promise((done) => {
      this.#submit(address, {
        command: { kind: 'settle', fallback },
        deadlineMs,
        trace: undefined,
        done,
      });
    });
  }

  /** Reads a key's decided record for healing. A plain quorum read would miss an open decision. */
  readRecord(
    {
      namespace,
      key,
      deadlineMs,
    }: { readonly namespace: number; readonly key: Uint8Array; readonly deadlineMs: number },
    done: (result: HealingRead | KvError) => void,
  ): void {
    this.#submit(addressOf(namespace, key), {
      command: { kind: 'read', key },
      deadlineMs,
      trace: undefined,
      done: (result) => {
        if (result instanceof KvError) done(result);
        else {
          assert(result.effect.kind === 'read', 'a read has the effect of a read');
          done({ record: result.effect.record, route: result.round.voters });
        }
      },
    });
  }

  /** Reads a range of the partition of `key` at one instant. @throws KvError */
  async scanPartition({ namespace, key, range, deadlineMs }: ScanQuery): Promise<ScannedRange> {
    const result = await new Promise<CompletedCommand | KvError>((done) => {
      const command = { kind: 'scan', range } as const;
      this.#submit(addressOf(namespace, key), { command, deadlineMs, trace: undefined, done });
    });
    if (result instanceof KvError) throw result;
    const { effect } = result;
    assert(effect.kind === 'scanned' && effect.scanned !== undefined, 'a scan reads its range');
    return effect.scanned;
  }

  /** Fails the operations in progress. Abort `stopping` first. */
  close(): void {
    for (const [, proposer] of this.#proposers.entries()) proposer.abort(stopped());
  }

  #submit(address: PartitionAddress, submission: Submission): void {
    if (this.#parts.stopping.aborted) {
      submission.done(stopped());
      return;
    }
    const name = nameOf(address);
    const running = this.#proposers.get(name);
    const proposer = running ?? new Proposer(this.#parts, address, this.#resolver);
    proposer.add(submission);
    if (running !== undefined) return;
    this.#proposers.set(name, proposer);
    void proposer.run(() => {
      this.#proposers.delete(name);
    });
  }

  #commandOf(request: ClientRequest): Command {
    if (request.kind === 'snapshot') return request;
    if (!isWrite(request)) return { kind: 'read', key: request.key };
    const refusal =
      request.kind === 'put' ? valueRefusal(request.value, SERIAL_LIMITS.valueBytes) : undefined;
    if (refusal !== undefined) throw refusal;
    // Without an id, the proposer could not tell whether another one finished its proposal.
    const first = request.version ?? this.#parts.context.hlc.issue('order');
    const transaction = transactionOf(request);
    const { conditions, writes } = transaction;
    const id = encodeId(userIdOf(request) ?? first);
    const isRetry = request.kind === 'transact' && request.isRetry === true;
    const isFunction = request.kind === 'transact' && request.anchorKey !== undefined;
    return {
      kind: 'write',
      conditions,
      writes,
      id,
      hash: isFunction ? FUNCTION_HASH : hashOf(transaction),
      firstVersion: first,
      isRetry,
      isFunction,
      turn: request.kind === 'transact' ? request.turn : undefined,
    };
  }

  #resultOf(operation: SerialOperation, { effect, round }: Ending): ClientResult | KvError {
    const { router, clock } = this.#parts.context;
    const { request, startMs } = operation;
    const coordinator = router.nameOf(router.ownId);
    const tookMs = clock.monotonicMs() - startMs;
    const trace = traceOf(operation, round.voters, this.#parts);
    if (effect.kind === 'refused') return withTrace(effect.error, trace);
    if (effect.kind === 'snapshot') {
      const { snapshot } = effect;
      return (
        valuesRefusal(snapshotBytes(snapshot)) ?? {
          snapshot,
          coordinator,
          tookMs,
          trace,
          ...NO_KEY,
        }
      );
    }
    if (effect.kind === 'read') {
      const { found, record } = effect;
      const value = found && request.kind === 'get' ? record?.value : undefined;
      return {
        kind: 'read',
        found,
        value,
        version: record?.version,
        expiresAtMs: record?.expiresAtMs,
        coordinator,
        tookMs,
        trace,
      };
    }
    assert(effect.kind === 'written', 'clients only read and write');
    const { version, sums, isRepeat: repeated, untilMs } = effect;
    const { warnings } = round.voters;
    const acks = round.acks();
    const idExpiresAtMs = userIdOf(request) === undefined || untilMs === 0 ? undefined : untilMs;
    if (repeated) this.#parts.counters.repeated.inc();
    return withWarnings(
      {
        kind: 'written',
        version,
        acks,
        coordinator,
        tookMs,
        warnings: [],
        trace,
        sums,
        repeated,
        idExpiresAtMs,
      },
      warnings,
    );
  }
}

/** Keeps a failure from hiding that an earlier copy may still apply. */
function afterAttempt(mayApply: boolean, done: Done): Done {
  return (result) => {
    const hidesProposal = mayApply && isFailure(result) && result.outcome !== 'unknown';
    done(hidesProposal ? withOutcome(result, true) : result);
  };
}

function traceOf(
  { request, trace }: SerialOperation,
  voters: Voters,
  { context: { router } }: ProposerParts,
): TraceView | undefined {
  return trace?.finish({
    operation: request.kind,
    coordinator: router.nameOf(router.ownId),
    coordinatorIsReplica: voters.plan.replicas.some(({ nodeId }) => nodeId === router.ownId),
    level: 'serial',
    needed: neededIn(voters.requirement),
    replicas: voters.isVoter.filter(Boolean).length,
    outcome: 'ok',
    readRepair: 'none',
  });
}

function withTrace(refusal: KvError, trace: TraceView | undefined): KvError {
  if (trace === undefined) return refusal;
  const { code, message, hints, condition, supersededBy, outcome } = refusal;
  return new KvError(code, message, {
    hints,
    condition,
    supersededBy,
    trace: { ...trace, outcome },
  });
}

function addressOf(namespace: number, key: Uint8Array): PartitionAddress {
  return { namespace, token: tokenOf(key), partition: partitionOf(key) };
}

function userIdOf(request: ClientRequest): string | undefined {
  return request.kind === 'transact' ? request.id : undefined;
}

function transactionOf(request: WriteRequest): Transaction {
  return request.kind === 'transact' ? request : { conditions: [], writes: [request] };
}

function stopped(): KvError {
  return new KvError('KV_NOT_READY', 'the node is stopping; use another node');
}
