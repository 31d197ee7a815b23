import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import {
  needsSnapshots,
  spansPartitions,
  isWrite,
  type ClientRequest,
  type ClientResult,
  type SnapshotRequest,
} from '../../core/operations.js';
import { LAST_ATTEMPT_MS } from '../../core/retry/retry-schedule.js';
import { partitionOf, tokenOf } from '../../core/ring/token.js';
import type { PartitionRange } from '../../core/serial/serial-messages.js';
import type { PartitionAddress } from '../../core/serial/state-format.js';
import type { PartitionSnapshot } from '../../core/snapshot.js';
import type { StoredRecord } from '../../core/version/record.js';
import { assert } from '../../stdx/assert.js';
import { ByteMap } from '../../stdx/byte-map.js';
import { byteText } from '../../stdx/byte-text.js';
import { equalBytes, utf8Encode } from '../../stdx/bytes.js';
import type { ReplicaPlan } from '../routing/replica-plan.js';
import { hasFeature } from '../routing/operation-context.js';
import type { CompletedCommand, Submission } from './paxos/batch.js';
import { Borrower } from './transactions/borrower.js';
import { CallCopies } from './transactions/call-copies.js';
import { stepOf, useOf, type Command, type Fallback, type Write } from './paxos/commands.js';
import { commandOf, resultOf, type Ending, type SerialOperation } from './client-commands.js';
import { mayShrink } from './paxos/shrinking.js';
import { forward, forwardingOf, hedgeForward, isFailure, type ForwardRoute } from './forwarding.js';
import { nameOf, type Register } from './paxos/registers.js';
import { Proposer } from './paxos/proposer.js';
import { withClaim } from './receipts/repeats.js';
import {
  cutOffFrom,
  missingQuorumOf,
  unlessCutOff,
  unlessFrozen,
} from './transactions/quorum-checks.js';
import { Resolver, type RunStep } from './transactions/resolver.js';
import { failAsRead, withOutcome } from './paxos/round-failure.js';
import type { ProposerParts } from './paxos/round.js';
import type { ScannedRange } from './paxos/range-read.js';
import { StepRouter } from './transactions/step-router.js';
import { votersOf } from './paxos/voters.js';
import {
  SnapshotCoordinator,
  type SnapshotCoordinatorParts,
} from './snapshots/snapshot-coordinator.js';
import { readSnapshot } from './transactions/snapshot-read.js';
import { TransactionCoordinator } from './transactions/transaction-coordinator.js';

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

type Done = (result: ClientResult | KvError) => void;

/** Who waits for an operation, and may take it back. */
type Caller = Pick<Submission, 'reroute'> & { readonly done: Done };

/** An operation that this node coordinates. */
interface Job extends Caller {
  readonly address: PartitionAddress;
  readonly operation: SerialOperation;
}

/** Coordinates the operations of serial namespaces, with one proposer per busy partition. */
export class SerialCoordinator {
  readonly #parts: ProposerParts;
  readonly #proposers = new ByteMap<Proposer>();
  readonly #resolver: Resolver;
  readonly #transactions: TransactionCoordinator;
  readonly #snapshots = new CallCopies<PartitionSnapshot>();
  /** Runs one step of a transaction across partitions. */
  readonly step: RunStep;
  readonly snapshots: SnapshotCoordinator;

  constructor(parts: ProposerParts & SnapshotCoordinatorParts) {
    this.#parts = parts;
    this.snapshots = new SnapshotCoordinator(parts);
    const steps = new StepRouter(parts, (address, submission) => {
      const step = stepOf(submission.command);
      if (step?.kind === 'decide' && step.borrowed !== undefined)
        borrowerOf(address).add(step, submission);
      else this.#submit(address, submission);
    });
    this.step = (task, step) =>
      task.isForwarded === true
        ? unlessCutOff(parts.context, task, () => steps.run(task, step))
        : unlessFrozen(parts.context, task, steps.run(task, step));
    this.#resolver = new Resolver(parts, this.step);
    const { context, contended, counters } = parts;
    const shared = { context, step: this.step, resolver: this.#resolver };
    const submit = (address: PartitionAddress, all: readonly Submission[]): void =>
      this.#submit(address, ...all);
    const borrowers = new Map<string, Borrower>();
    const borrowerOf = (address: PartitionAddress): Borrower =>
      borrowers.getOrInsertComputed(
        nameOf(address),
        (name) =>
          new Borrower({ contended, counters, submit, ...shared }, address, () =>
            borrowers.delete(name),
          ),
      );
    this.#transactions = new TransactionCoordinator(shared, counters.transactions);
  }

  /** Runs a client's operation here, or forwards it. Calls `done` exactly once. */
  execute(namespace: Namespace, operation: SerialOperation, done: Done): void {
    const address = addressOf(namespace.id, operation.request.key);
    // Such a read has no use for the first key's proposer. It only moves into the home.
    const isAnywhere = isReadAcross(operation.request) && operation.request.turn === undefined;
    const found = this.#routeOf(namespace, address, operation);
    const route = isAnywhere && (found instanceof KvError || found?.isOptional) ? undefined : found;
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
    const first = (end: Done, isHedged?: () => boolean): void => {
      this.#forward({ namespace, address, isHedged, ...route }, repeatable, end);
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
      const cutOff = isForwarded ? cutOffFrom(this.#parts.context, address) : undefined;
      if (cutOff !== undefined) return cutOff;
      // Passing on a forwarded request could make it circle.
      const avoidsSelf = !isForwarded && this.#parts.hlc.isCeilingLate();
      return forwardingOf(this.#parts, namespace, { address, request, avoidsSelf });
    } catch (error) {
      return expected(error);
    }
  }

  #forward(
    route: ForwardRoute & {
      readonly namespace: Namespace;
      readonly address: PartitionAddress;
      readonly isHedged: (() => boolean) | undefined;
    },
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
      if (route.isHedged?.() === true) {
        done(result);
        return;
      }
      // This node may succeed where that owner failed, for example because of its clock.
      const isPassedOver = this.#parts.failedOwners.has(nodeId, address);
      if (!isPassedOver) this.#parts.contended.delete(address);
      const mayApply = result.outcome === 'unknown';
      if (mayApply && deadlineMs - clock.monotonicMs() < LAST_ATTEMPT_MS) done(result);
      else if (isPassedOver) this.execute(namespace, operation, afterAttempt(mayApply, done));
      else this.#coordinate(address, operation, { done: afterAttempt(mayApply, done) });
    });
  }

  #coordinate(address: PartitionAddress, operation: SerialOperation, caller: Caller): void {
    const { request } = operation;
    const { done } = caller;
    if (request.kind === 'snapshot' && isReadAcross(operation.request)) {
      this.#answer(operation, this.#readAcross(address, operation, request), done);
      return;
    }
    let command: Command;
    try {
      command = commandOf(this.#parts, request);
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
    if (request.id === undefined || !hasFeature(this.#parts.context, 'namespaceIds'))
      this.#write(job, write, anchor);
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
        done(result instanceof KvError ? result : resultOf(this.#parts, operation, result));
      },
    });
  }

  #answer(operation: SerialOperation, ending: Promise<Ending>, done: Done): void {
    void ending.then(
      (ended) => done(resultOf(this.#parts, operation, ended)),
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
      const { kind, namespace, level, caller } = request;
      const part = { kind, namespace, level, caller, key: keys[0]!, keys, keysOnly, trace: false };
      const reading = this.#readPart(voters.namespace, {
        ...operation,
        request: { turn: request.turn && { age: request.turn.age, holdMs: 0 }, ...part },
        trace: undefined,
      });
      return unlessFrozen(context, { partition: partitionOf(part.key), ...task }, reading);
    };
    const finish = async (key: Uint8Array): Promise<void> => {
      await this.endIntents(address.namespace, partitionOf(key));
      await this.settle(address.namespace, partitionOf(key));
    };
    const unlocked = { namespace: voters.namespace, deadlineMs, read, finish };
    const parts = {
      readUnlocked: () => this.snapshots.read(request, unlocked),
      context,
      step: this.step,
      resolver: this.#resolver,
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
    this.#proposers.get(address.partition, address.namespace)?.noteLockTable(lastLockTable);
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

  /** Returns the keys for which commands wait in this node's lines. */
  contention(): readonly { namespace: number; key: Uint8Array; waiters: number }[] {
    return [...this.#proposers.values()].flatMap((proposer) =>
      [...Map.groupBy(proposer.awaitedKeys(), byteText).values()].map((keys) => ({
        namespace: proposer.namespace,
        key: keys[0]!,
        waiters: keys.length,
      })),
    );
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
    for (const proposer of this.#proposers.values()) proposer.abort(stopped());
  }

  #submit(address: PartitionAddress, ...submissions: readonly Submission[]): void {
    if (this.#parts.stopping.aborted) {
      for (const { done } of submissions) done(stopped());
      return;
    }
    const { namespace, partition } = address;
    const running = this.#proposers.get(partition, namespace);
    const proposer = running ?? new Proposer(this.#parts, address, this.#resolver);
    for (const submission of submissions) proposer.add(submission);
    if (running !== undefined) return;
    this.#proposers.set(partition, proposer, namespace);
    void proposer.run(() => {
      this.#proposers.delete(partition, namespace);
    });
  }
}

/** Keeps a failure from hiding that an earlier copy may still apply. */
function afterAttempt(mayApply: boolean, done: Done): Done {
  return (result) => {
    const hidesProposal = mayApply && isFailure(result) && result.outcome !== 'unknown';
    done(hidesProposal ? withOutcome(result, true) : result);
  };
}

function addressOf(namespace: number, key: Uint8Array): PartitionAddress {
  return { namespace, token: tokenOf(key), partition: partitionOf(key) };
}

/** Whether a request reads keys in a way that one command of its partition cannot. */
function isReadAcross(request: ClientRequest): request is SnapshotRequest {
  if (request.kind !== 'snapshot') return false;
  return needsSnapshots(request) || (request.turn?.holdMs ?? 0) > 0 || spansPartitions(request);
}

function stopped(): KvError {
  return new KvError('KV_NOT_READY', 'the node is stopping; use another node');
}
