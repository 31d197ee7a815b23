import { KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type { DataReply } from '../../../core/messages.js';
import type { NodeId } from '../../../core/metadata/cluster-metadata.js';
import { isDeclaredDead } from '../../../core/rebalance/forgotten.js';
import { cutOffsBelow } from '../../../core/repair/cut-offs.js';
import { SCAN_LIMITS } from '../../../core/scan/scan-limits.js';
import {
  type Amendment,
  type KeyValue,
  type OfferBasis,
  type OpenProposal,
  type PartitionRequest,
  type PartitionRange,
  type PartitionState,
  type Proposal,
  type BallotUse,
} from '../../../core/serial/serial-messages.js';
import type { PartitionAddress } from '../../../core/serial/state-format.js';
import { DEFAULT_SETTINGS } from '../../../core/settings.js';
import { versionOfRecord } from '../../../core/version/record-codec.js';
import type { Version } from '../../../core/version/version.js';
import { within } from '../../../env/within.js';
import { assert } from '../../../stdx/assert.js';

import {
  presumedStateOf,
  proposalToFinish,
  isAbove,
  isSame,
  lastVoteOf,
  openWith,
  quorumStateOf,
  voteToCatchUp,
  type QuorumState,
} from '../../../core/serial/paxos-rules.js';
import type { DurableHlc } from '../../../store/api/access.js';
import { findUnavailable, unavailable, type OperationKind } from '../../routing/explain.js';
import type { OnWriteReply } from '../../routing/forwarded-write.js';
import {
  hasFeature,
  noteWithPath,
  observeReply,
  type OperationContext,
} from '../../routing/operation-context.js';
import type { TraceRecorder } from '../../routing/trace-recorder.js';
import type { WriteFanout } from '../../routing/write-fanout.js';
import type { ContextParts } from '../../services.js';
import { isAmendable, voteFor } from './amendment.js';
import type { Fallback } from './commands.js';
import { queueCommits, storeHints, type CommitParts } from './commits.js';
import type { ContendedPartitions } from '../contended-partitions.js';
import type { Draft, DraftBasis } from './draft.js';
import type { FailedOwners } from '../failed-owners.js';
import { Poll, type BallotVoters, type PollTask } from './poll.js';
import { gatherRange, type RangeSources } from './range-read.js';
import type { SerialMetrics } from '../serial-metrics.js';
import { surviving, unanimous, votersOf, type Voters } from './voters.js';

/** The dependencies shared by all proposers of a node. */
export interface ProposerParts
  extends ContextParts<'random' | 'meter' | 'peers' | 'sampler'>, CommitParts {
  readonly hlc: Pick<DurableHlc, 'issueMany' | 'isCeilingLate'>;
  readonly counters: SerialMetrics;
  readonly contended: ContendedPartitions;
  readonly failedOwners: FailedOwners;
  /** Records the durable sequence of a peer's store. */
  readonly noteSequence: (nodeId: NodeId, sequence: number) => void;
  readonly stopping: AbortSignal;
}

export interface RoundTask {
  readonly address: PartitionAddress;
  readonly operation: OperationKind;
  readonly fallback?: Fallback | undefined;
  /** Set if the batch has steps of transactions across partitions. */
  readonly use?: BallotUse | undefined;
  /** The ranges of keys that the batch reads, if any, by their names. */
  readonly ranges?: ReadonlyMap<string, PartitionRange> | undefined;
  readonly deadlineMs: number;
  readonly traces: readonly TraceRecorder[];
}

/** The messages of one ballot. All use one replica plan, so a ballot lives in one placement epoch. */
export class Round implements BallotVoters {
  readonly context: OperationContext;
  readonly voters: Voters;
  readonly alive: readonly boolean[];
  readonly order: readonly number[];
  readonly deadlineMs: number;
  readonly #parts: ProposerParts;
  readonly #task: RoundTask;
  #fanout: WriteFanout;
  #poll: Poll | undefined;
  #states: DraftBasis['states'] = [];
  #isAlone = false;
  /** The decision of an offer whose amendment is expected. */
  #amendable: Version | undefined;
  /** Runs when this node's replica has answered the Paxos request `decide`. */
  #afterOwnVote: (() => void) | undefined;
  #predecessor: Promise<Proposal | undefined> | undefined;

  /** @throws KvError KV_UNAVAILABLE if too few voters are alive, KV_NAMESPACE_UNKNOWN */
  constructor(parts: ProposerParts, task: RoundTask) {
    const { router, plans } = parts.context;
    this.#parts = parts;
    this.#task = task;
    this.context = parts.context;
    this.#fanout = parts.context.fanouts.direct;
    this.deadlineMs = task.deadlineMs;
    const voters = votersOf(plans(), task.address);
    this.alive = router.aliveOf(voters.plan);
    this.voters =
      task.fallback === undefined
        ? voters
        : unanimous(
            task.fallback === 'carry' ? surviving(voters) : voters,
            (replica) =>
              this.alive[replica] !== true &&
              isDeclaredDead(
                parts.context.metadata.current()?.metadata,
                voters.plan.replicas[replica]!.nodeId,
              ),
          );
    const { plan, requirement, isVoter, preferred } = this.voters;
    const short = findUnavailable(requirement, this.alive);
    if (short !== undefined) throw unavailable(task.operation, short, router.replicaLiveness(plan));
    const ranked = router.orderOf({ plan, alive: this.alive, preferred }, 'read');
    this.order = ranked.filter((replica) => isVoter[replica]);
  }

  get key(): Uint8Array {
    return this.#task.address.partition;
  }

  get traces(): readonly TraceRecorder[] {
    return this.#task.traces;
  }

  /** The latest phase. */
  get poll(): Poll {
    assert(this.#poll !== undefined, 'the round has started');
    return this.#poll;
  }

  /** The names of the replicas that have voted in the latest phase. */
  acks(): readonly string[] {
    return this.voters.plan.replicas
      .filter((_, replica) => this.poll.hasVoted(replica))
      .map(({ nodeId }) => this.context.router.nameOf(nodeId));
  }

  /** Reads a quorum without a promise. Returns undefined if no quorum replies. */
  async inspect(keys: readonly Uint8Array[]): Promise<DraftBasis | undefined> {
    const { order, voters } = this;
    const { ranges } = this.#task;
    const range = this.#firstRange();
    const hasQuorum = await this.#read(keys, {
      send: (replica, done) => {
        // The nearest replica sends values. So does a spare, because the nearest may have failed.
        const wantsValues =
          replica === order[0] ||
          voters.isQuorum((other) => other !== replica && this.poll.sentAtMs[other] !== undefined);
        this.#send(replica, { kind: 'inspect', keys, wantsValues, range }, done);
      },
      isEnough: (poll) => {
        const { isDecided, isAgreed } = quorumStateOf(statesOf(poll), voters.isQuorum);
        return isDecided && isAgreed;
      },
    });
    if (!hasQuorum) return undefined;
    const basis = this.#basisOf(keys);
    return ranges && basis.quorumState.isAgreed ? await this.#withRanges(basis, ranges) : basis;
  }

  /** Whether only this node's replica has promised. Nothing that it showed holds until an offer is decided. */
  get isAlone(): boolean {
    return this.#isAlone;
  }

  /**
   * Collects promises. Returns undefined if no quorum gives one.
   * @param mayOffer whether the caller can go on with the promise of this node's replica alone
   */
  async prepare(
    request: Extract<PartitionRequest, { kind: 'prepare' }>,
    mayOffer = false,
  ): Promise<DraftBasis | undefined> {
    this.#parts.counters.ballots.inc();
    const { ranges } = this.#task;
    const prepare = ranges ? { ...request, range: this.#firstRange() } : request;
    const hasQuorum = await this.#read(request.keys, {
      // A peer could not confirm that it knows no further key in a range.
      triesAlone: mayOffer && ranges === undefined && this.suitsOffer(),
      send: (replica, done) => {
        this.#send(replica, prepare, done);
      },
    });
    this.#isAlone = hasQuorum && this.poll.isAlone;
    if (!hasQuorum) return undefined;
    const basis = this.#basisOf(request.keys);
    return ranges ? await this.#withRanges(basis, ranges) : basis;
  }

  /**
   * Whether this node and either peer are a quorum. With only one quick peer an offer would be safe,
   * but would wait for two syncs in a row.
   */
  suitsOffer(): boolean {
    const { router, clock } = this.context;
    const { plan, requirement } = this.voters;
    const { members, needed } = requirement.groups[0]!;
    const nowMs = clock.monotonicMs();
    const isQuick = (replica: number): boolean =>
      router.monitor.lateForMs(plan.replicas[replica]!.nodeId, 'write', nowMs) === undefined;
    return (
      plan.move === undefined &&
      members.length === 3 &&
      needed === 2 &&
      this.order.length === 3 &&
      plan.replicas[this.order[0]!]!.nodeId === router.ownId &&
      this.order.every(isQuick)
    );
  }

  /**
   * Sends the peers a proposal that was drafted alone, and returns whether a quorum voted. This node
   * votes only after a peer has, because only that completes the prepare.
   */
  async offer(
    proposal: Proposal,
    read: Omit<OfferBasis, 'vote' | 'isCommitted' | 'watermarkMs'>,
  ): Promise<boolean> {
    const { commitLists, counters } = this.#parts;
    const own = this.order[0]!;
    const state = this.#states[own]!;
    const { watermarkMs } = state;
    const vote = lastVoteOf(state, watermarkMs);
    const ballot = proposal.version;
    const basis = { vote, isCommitted: vote === state.head, watermarkMs, ...read };
    const offer = { kind: 'offer', ballot, proposal, basis } as const;
    // An amendment commits the proposal, so all replicas only accept it, and get no commit.
    const staysOpen = this.suitsAmendment(proposal);
    const send: PollTask['send'] = (replica, done) => {
      if (replica === own)
        this.#send(own, { kind: staysOpen ? 'accept' : 'decide', ballot, proposal }, (reply) => {
          done(reply);
          this.#afterOwnVote?.();
        });
      else {
        commitLists.flushTo(this.voters.plan.replicas[replica]!.nodeId);
        this.#send(replica, offer, done);
      }
    };
    counters.offers.inc();
    const isDecided = await this.#sendTogether(() =>
      this.#run({ wanted: 'accepted', send, last: own }),
    );
    if (!isDecided) counters.declined.inc();
    else if (staysOpen) this.#amendable = ballot;
    else this.#commit(offer);
    return isDecided;
  }

  /** Whether the round has decided this version, and expects its amendment. */
  mayAmend(version: Version): boolean {
    return isSame(this.#amendable, version);
  }

  /** An amendment is likely to fail if others compete for the partition. */
  suitsAmendment(proposal: Proposal): boolean {
    return (
      proposal.lockTable !== undefined &&
      isAmendable(proposal) &&
      this.voters.plan.replicas.length === this.order.length &&
      !this.#parts.contended.has(this.#task.address) &&
      hasFeature(this.context, 'amendments')
    );
  }

  /** Asks all voters for an amendment, and returns whether a quorum voted. The others then get its commit. */
  async amend(amendment: Amendment): Promise<boolean> {
    const { plan } = this.voters;
    if (plan.move !== undefined || this.order.length < plan.replicas.length) return false;
    const request = { kind: 'amend', ...amendment } as const;
    const send: PollTask['send'] = (replica, done) => {
      this.#send(replica, request, (reply) => {
        done(reply);
        if (kindOf(reply) !== 'accepted')
          queueMicrotask(() => void this.#commitAmendment(replica, amendment, deciding));
      });
    };
    const deciding = this.#run({ wanted: 'accepted', send });
    return await deciding;
  }

  /** Brings a decided amendment to a replica that did not vote for it, or else stores hints. */
  async #commitAmendment(
    replica: number,
    amendment: Amendment,
    deciding: Promise<boolean>,
  ): Promise<void> {
    const vote = voteFor(amendment);
    const others = this.order.filter((one) => one !== replica);
    const proposal = (await deciding) ? await this.#fetch(vote.version, others) : undefined;
    if (proposal === undefined) return;
    const reply = await this.#call(replica, { kind: 'commit', proposal, isNeeded: false, ...vote });
    const { nodeId } = this.voters.plan.replicas[replica]!;
    if (kindOf(reply) !== 'done')
      storeHints(this.#parts, { address: this.#task.address, targets: [nodeId] }, proposal);
  }

  /** Proposes to all voters and returns whether a quorum accepted. Commits follow in the background. */
  async accept(ballot: Version, proposal: Proposal): Promise<boolean> {
    const accept = { kind: 'accept', ballot, proposal } as const;
    const task: PollTask = {
      wanted: 'accepted',
      send: (replica, done) => {
        this.#send(replica, accept, (reply, path) => {
          if (kindOf(reply) !== 'lacks' || proposal.after === undefined) done(reply, path);
          else
            void this.#catchUp(replica, proposal.after).then(() => {
              this.#send(replica, accept, (again) => {
                done(again, path);
              });
            });
        });
      },
    };
    const deciding = this.#sendTogether(() => this.#run(task));
    this.#parts.commits.flush();
    const isAccepted = await deciding;
    if (isAccepted && this.#task.fallback !== 'carry') this.#commit(accept);
    return isAccepted;
  }

  /**
   * Has all voters accept the highest vote again, so that the next owners hold it. The survivors
   * cannot tell whether an open vote is decided, and the holder of a committed one may miss the
   * rest of the move.
   * @throws KvError
   */
  async carry(ballot: Version, { version, watermarkMs }: QuorumState): Promise<boolean> {
    if (version === undefined) return true;
    const proposal = await this.#fetch(version);
    if (proposal === undefined)
      throw new KvError('KV_UNAVAILABLE', 'no owner could supply the last decision of a partition');
    // A committed decision drops `after`: a quorum has already committed its predecessor, and
    // perhaps no survivor could supply that to a voter that lacks it.
    const isCommitted = this.#states.some((state) => isSame(state?.head?.version, version));
    return await this.accept(
      ballot,
      isCommitted ? { ...proposal, after: undefined } : proposalToFinish(proposal, watermarkMs),
    );
  }

  /** Sends the newest records to the replicas that promised with older ones. Failures are harmless. */
  repair({ keys, states, quorumState }: DraftBasis, draft: Draft): void {
    // The commit of an open proposal is on its way, and probably explains the difference.
    if (quorumState.proposal !== undefined) return;
    const fanout = this.context.fanouts.begin();
    for (const [at, key] of keys.entries()) {
      const record = draft.recordOf(key);
      if (record === undefined) continue;
      for (const [replica, state] of states.entries()) {
        const copy = state?.copies[at];
        const version = copy instanceof Uint8Array ? versionOfRecord(copy) : copy;
        if (state !== undefined && isAbove(record.version, version))
          this.#sendRecord(fanout, replica, { key, value: record.encoded });
      }
    }
    fanout.flush();
  }

  #sendRecord(fanout: WriteFanout, replica: number, { key, value: record }: KeyValue): void {
    const { epoch, namespace, replicas } = this.voters.plan;
    const write = { epoch, namespace, key, record, repair: false, background: true };
    const request = { kind: 'write', ...write } as const;
    this.context.metrics.readRepairs.inc();
    fanout.send(replicas[replica]!.nodeId, { request, remainingMs: LIMITS.requestMs }, (reply) => {
      observeReply(this.context, reply);
    });
  }

  #read(keys: readonly Uint8Array[], task: Omit<PollTask, 'wanted'>): Promise<boolean> {
    const reading = this.#run({ wanted: 'state', ...task });
    if (keys[0] !== undefined) this.context.router.sendTrials(this.poll, keys[0]);
    return reading;
  }

  #run(task: PollTask): Promise<boolean> {
    this.#poll = new Poll(this, task);
    return this.#poll.run();
  }

  /** The range whose first page comes with the votes. */
  #firstRange(): PartitionRange | undefined {
    return this.#task.ranges?.values().next().value;
  }

  async #withRanges(
    basis: DraftBasis,
    ranges: ReadonlyMap<string, PartitionRange>,
  ): Promise<DraftBasis> {
    if (!basis.quorumState.isDecided) return basis;
    const sources = this.#sourcesOf(basis);
    const pages = basis.states.map((state) => state?.page);
    const reading = [...ranges].map(
      async ([name, range], at) =>
        [name, await gatherRange(sources, range, at === 0 ? pages : [])] as const,
    );
    return { ...basis, scanned: new Map(await Promise.all(reading)) };
  }

  #sourcesOf(basis: DraftBasis): RangeSources {
    const { clock } = this.context;
    const leftMs = (): number => this.deadlineMs - clock.monotonicMs();
    // The partition's other commands wait meanwhile.
    const spareMs = leftMs() - Math.min(leftMs() / 2, SCAN_LIMITS.requestMs);
    const ask: RangeSources['ask'] = async (replica, range) => {
      const request = { kind: 'inspect', keys: [], wantsValues: false, range } as const;
      // The rest of the time is for another quorum.
      const reply = await within(clock, leftMs() / 3, this.#call(replica, request));
      return reply?.kind === 'serial' && reply.body.kind === 'state' ? reply.body.page : undefined;
    };
    const repair: RangeSources['repair'] = (replica, records) => {
      for (const record of records) this.#sendRecord(this.context.fanouts.direct, replica, record);
    };
    return { ...basis, ask, repair, hasTime: () => leftMs() > spareMs };
  }

  #basisOf(keys: readonly Uint8Array[]): DraftBasis {
    const states = statesOf(this.poll);
    const quorumState = this.#isAlone
      ? presumedStateOf(states[this.order[0]!]!)
      : quorumStateOf(states, this.voters.isQuorum);
    const { hlc, expiry, metadata } = this.context;
    const settings = metadata.current()?.metadata.settings ?? DEFAULT_SETTINGS;
    if (quorumState.version !== undefined) hlc.observe(quorumState.version);
    this.#states = states;
    const nowMs = hlc.read().ms;
    const { watermarkMs } = quorumState;
    return {
      address: this.#task.address,
      settings,
      defaultTtlMs: this.voters.namespace.defaultTtlMs,
      purged: cutOffsBelow(settings, this.voters.namespace, { watermarkMs, nowMs }),
      keys,
      states,
      quorumState,
      nowMs,
      expiry,
    };
  }

  /** Commits the preceding decision on a replica that missed it, if a voter that has promised can supply it. */
  async #catchUp(replica: number, version: Version): Promise<void> {
    const vote = voteToCatchUp(this.#states, version);
    // Any other voter may be out of reach, and the partition would then stand still until the deadline.
    const promised = this.order.filter((one) => this.#states[one] !== undefined);
    const proposal = await (this.#predecessor ??= this.#fetch(vote.version, promised));
    if (proposal === undefined) return;
    await this.#call(replica, { kind: 'commit', proposal, isNeeded: true, ...vote });
  }

  async #fetch(version: Version, sources = this.order): Promise<Proposal | undefined> {
    const open = openWith(this.#states, version);
    if (open !== undefined) return open.proposal;
    const holds = (replica: number): number =>
      Number(isSame(this.#states[replica]?.head?.version, version));
    for (const replica of sources.toSorted((a, b) => holds(b) - holds(a))) {
      const reply = await this.#call(replica, { kind: 'fetch', version });
      if (reply.kind === 'serial' && reply.body.kind === 'decision') return reply.body.proposal;
    }
    return undefined;
  }

  #commit(decided: OpenProposal): void {
    queueCommits(this.#parts, decided, {
      address: this.#task.address,
      poll: this.poll,
      own: this.#isAlone ? this.order[0] : undefined,
      send: (replica, commit, done) => this.#send(replica, commit, (reply) => done(kindOf(reply))),
      sendTogether: (send) => this.#sendTogether(send),
      afterOwnVote: (finish) => (this.#afterOwnVote = finish),
    });
  }

  /**
   * Runs `send` with one fanout, so that each accept or commit in it crosses the link to another
   * data centre once.
   */
  #sendTogether<T>(send: () => T): T {
    const outer = this.#fanout;
    const fanout = this.context.fanouts.begin(this.traces);
    this.#fanout = fanout;
    const result = send();
    this.#fanout = outer;
    fanout.flush();
    return result;
  }

  #call(replica: number, request: PartitionRequest): Promise<DataReply> {
    return new Promise((resolve) => {
      this.#send(replica, request, resolve);
    });
  }

  #send(replica: number, asked: PartitionRequest, then: OnWriteReply): void {
    const { fallback, use } = this.#task;
    let body = fallback === 'unanimous' ? { ...asked, isUnanimous: true } : asked;
    if (use !== undefined) body = { use, ...body };
    const { clock, hlc } = this.context;
    const { epoch, namespace, replicas } = this.voters.plan;
    const { address, traces } = this.#task;
    const { nodeId } = replicas[replica]!;
    const leftMs = this.deadlineMs - clock.monotonicMs();
    const isOwed = body.kind === 'commit' || body.kind === 'fetch';
    const remainingMs = Math.max(leftMs, isOwed ? LIMITS.requestMs : 1);
    const done = traces.length === 0 ? then : this.#beginTraceSteps(nodeId, body, then);
    const request = { kind: 'serial', epoch, namespace, key: address.partition, body } as const;
    this.#fanout.send(nodeId, { request, remainingMs }, (reply, path) => {
      if (reply.kind === 'serial') {
        hlc.observe(reply.stamp);
        if (reply.body.kind === 'accepted') this.#parts.noteSequence(nodeId, reply.body.sequence);
      }
      done(reply, path);
    });
  }

  /** Begins an entry in each trace, and returns a callback that ends them. */
  #beginTraceSteps(nodeId: NodeId, { kind }: PartitionRequest, done: OnWriteReply): OnWriteReply {
    const { traces } = this.#task;
    const steps = traces.map((trace) => trace.begin(this.context.router.nameOf(nodeId), kind));
    return (reply, path) => {
      const note = noteWithPath(this.context, noteOf(reply), path);
      for (const [at, trace] of traces.entries()) trace.end(steps[at]!, note);
      done(reply, path);
    };
  }
}

function statesOf(poll: Poll): readonly (PartitionState | undefined)[] {
  return poll.replies.map((_, replica) => {
    const reply = poll.replyOf(replica);
    return reply?.kind === 'state' ? reply : undefined;
  });
}

function kindOf(reply: DataReply): string {
  return reply.kind === 'serial' ? reply.body.kind : reply.kind;
}

/** Summarises a reply for the trace. */
export function noteOf(reply: DataReply): string {
  if (reply.kind === 'failed') return `${reply.code}: ${reply.message}`;
  if (reply.kind !== 'serial') return reply.kind;
  if (reply.body.kind === 'rejected') return 'rejected for a higher ballot';
  if (reply.body.kind === 'differs') return 'has another state';
  return reply.body.kind === 'lacks' ? 'lacks the previous decision' : 'ok';
}
