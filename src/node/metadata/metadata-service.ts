import { KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Hello, MetaReply, MetaRequest } from '../../core/messages.js';
import type {
  MetadataEntry,
  NodeDescriptor,
  NodeId,
} from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { snapshotOf } from '../../core/metadata/metadata-codec.js';
import type { MetadataLog } from '../../core/metadata/metadata-log.js';
import { refuseRequest } from '../../core/metadata/peer-rights.js';
import type { LogHistory } from '../../core/metadata/recoveries.js';
import type { VoteRequest, VoterState } from '../../core/metadata/voter.js';
import { holderOf } from '../../core/rebalance/in-place.js';
import type { Requester } from '../../core/security/requester.js';
import type { NodeEnv } from '../../env/env.js';
import type { Storage } from '../../env/storage.js';
import { TaskGroup } from '../../env/task-group.js';
import type { PeerLink } from '../../env/transport.js';
import { withinOrFail } from '../../env/within.js';
import { inForeground } from '../../pacing/incremental.js';
import { unreachable } from '../../stdx/unreachable.js';
import type { ContextParts, MetadataService, Readiness } from '../services.js';
import { awaitNewEpoch } from './abstention.js';
import { admitMember } from './admit-member.js';
import { ChangeDriver, type Decide } from './change-driver.js';
import { CommitBroadcaster } from './commit-broadcaster.js';
import { LogPuller } from './log-puller.js';
import { recoverLog, type LogRecoveryParts, type RecoveryRequest } from './log-recovery.js';
import { LogReplica, type LogReplicaOptions } from './log-replica.js';
import { LogUpkeep } from './log-upkeep.js';
import { NameClaims } from './name-claims.js';
import { VoterCaller } from './voter-caller.js';

export interface LogServiceOptions extends ContextParts<'liveness' | 'peers' | 'events'> {
  readonly env: Pick<NodeEnv, 'clock' | 'random' | 'log' | 'metrics' | 'buggify' | 'audit'>;
  readonly self: NodeId;
  /** The `meta/` database. The caller closes it after `stop`. */
  readonly storage: Storage;
  /** The result of `loadMetadata`. */
  readonly stored: VoterState;
  /** The node runs from a disk image or a copy, and does not vote until `regainVote` resolves. */
  readonly abstains?: boolean | undefined;
  readonly newerPeer?: LogReplicaOptions['newerPeer'];
  readonly readiness: Pick<Readiness, 'fail' | 'refusesToVote'>;
  /**
   * Called once if the node must stop serving, because it was removed or cannot apply a committed
   * entry.
   */
  readonly onFatal: (error: KvError) => void;
}

/** The meta requests that this service handles. Reports and admin calls are handled elsewhere. */
export type LogRequest = Exclude<
  MetaRequest,
  { kind: 'report' | 'admin' | 'tls-check' | 'hot-counts' }
>;

type JoinMessage = Extract<MetaRequest, { kind: 'join' }>;

/** Runs one node's part of the metadata log: voting, the local replica and proposals. */
export class LogService implements MetadataService {
  readonly claims: NameClaims;
  readonly #options: LogServiceOptions;
  readonly #logReplica: LogReplica;
  readonly #puller: LogPuller;
  readonly #driver: ChangeDriver;
  readonly #upkeep: LogUpkeep;
  readonly #recovery: LogRecoveryParts;
  readonly #tasks: TaskGroup;
  #opening: Promise<ClusterView> | undefined;
  #ended = false;

  constructor(options: LogServiceOptions) {
    const { env, self, peers, liveness, readiness } = options;
    const log = env.log.child('metadata');
    const onFailed = (error: KvError): void => readiness.fail(error);
    const onFatal = (error: KvError): void => this.#end(error);
    this.#options = options;
    this.claims = new NameClaims(env.clock, peers);
    this.#logReplica = new LogReplica({ ...options, ...env, onFailed, onFatal });
    const logReplica = this.#logReplica;
    const tasks = (this.#tasks = new TaskGroup(env.clock));
    const parts = { ...env, log, tasks, self, peers, liveness, readiness, logReplica, onFatal };
    this.#puller = new LogPuller(parts);
    const caller = new VoterCaller(parts);
    const broadcaster = new CommitBroadcaster(parts);
    this.#recovery = { ...parts, puller: this.#puller, caller, broadcaster };
    this.#driver = new ChangeDriver({ ...parts, puller: this.#puller, caller, broadcaster });
    this.#upkeep = new LogUpkeep({ ...parts, driver: this.#driver });
  }

  /** Starts background upkeep with this node's descriptor and setting for the current boot. */
  start(descriptor: NodeDescriptor, initialNodes?: number): void {
    this.#upkeep.start(descriptor, initialNodes);
  }

  /**
   * Pulls the entries committed while this node was down from reachable peers. The node must not
   * vote until this completes.
   */
  async syncWithPeers(): Promise<void> {
    await this.#puller.pullFromOthers();
  }

  /** Learns what a majority of the voters has applied. @throws KvError KV_NO_VOTER_MAJORITY */
  async syncWithVoters(remainingMs: number): Promise<void> {
    await this.#puller.pullFromVoters(remainingMs);
  }

  /** Signals that this node may now vote and propose. */
  resume(): void {
    this.#upkeep.resume();
  }

  /** See `LogUpkeep.settlePlace`. */
  settlePlace(maxMs: number): Promise<void> {
    return this.#upkeep.settlePlace(maxMs);
  }

  /** See `LogUpkeep.settleVoters`. */
  settleVoters(maxMs: number): Promise<boolean> {
    return this.#upkeep.settleVoters(maxMs);
  }

  /** Resolves when this node votes again after a rollback, or when the signal aborts. */
  async regainVote(signal: AbortSignal): Promise<void> {
    await awaitNewEpoch({ ...this.#recovery, ...this.#options, driver: this.#driver }, signal);
  }

  stop(): void {
    this.#tasks.abort();
    this.#logReplica.stop();
  }

  /** Resolves when the pulls and the upkeep have ended. Call it after `stop`. */
  async idle(): Promise<void> {
    await this.#tasks.idle();
  }

  current(): ClusterView | undefined {
    return this.#logReplica.view();
  }

  history(): LogHistory | undefined {
    return this.#logReplica.history();
  }

  /** Returns an epoch's entry, unless it is not applied yet or has been trimmed. */
  entryAt(epoch: number): MetadataEntry | undefined {
    return this.#logReplica.entryAt(epoch);
  }

  /** Returns the recent entries, and the state before them. */
  appliedLog(): MetadataLog {
    return this.#logReplica.appliedLog();
  }

  subscribe(listener: (view: ClusterView) => void): () => void {
    return this.#logReplica.subscribe(listener);
  }

  /**
   * Records an epoch seen in gossip, a hello or a data request. If this node is behind, it pulls,
   * trying `holder` first.
   */
  observeEpoch(epoch: number, holder?: NodeId): void {
    this.#puller.observe(epoch, holder);
  }

  async catchUp(epoch: number, remainingMs: number): Promise<ClusterView> {
    this.#puller.observe(epoch);
    return await this.#logReplica.reached(epoch, remainingMs);
  }

  async change(decide: Decide, remainingMs: number, by?: Requester): Promise<ClusterView> {
    return await this.#driver.change(decide, remainingMs, by);
  }

  async open(remainingMs: number): Promise<ClusterView> {
    const view = this.#logReplica.view();
    if (view?.metadata.opened === true) return view;
    // Concurrent first writes share one proposal, but each keeps its own timeout.
    this.#opening ??= this.#openOnce();
    const late = (): Error => this.#driver.lastFailure();
    return await withinOrFail(this.#options.env.clock, { ms: remainingMs, late }, this.#opening);
  }

  /**
   * Replaces the voters after a majority is lost.
   * @throws KvError KV_NO_VOTER_MAJORITY unless the whole electorate agrees
   */
  async recover(request: RecoveryRequest, remainingMs: number): Promise<ClusterView> {
    return await recoverLog(this.#recovery, request, remainingMs);
  }

  /**
   * Handles a peer's request.
   * @throws KvError KV_CLUSTER_MISMATCH for a node outside this cluster, KV_NOT_READY,
   * KV_STORE_FAILED, or any error from `admitMember`
   */
  async handleMeta(from: Hello, request: LogRequest, remainingMs: number): Promise<MetaReply> {
    const refusal = refuseRequest(from, this.#logReplica.state(), request.kind);
    if (refusal !== undefined) throw refusal;
    switch (request.kind) {
      case 'prepare':
      case 'accept':
        return await this.#vote(from, request);
      case 'learn':
        return await this.#learn(from, request.entry);
      case 'pull': {
        const part = this.#logReplica.after(request.after);
        if (part.snapshot)
          await inForeground(this.#options.env.clock, snapshotOf(part.snapshot).steps());
        return { kind: 'log', ...part };
      }
      case 'join':
        return await this.#admit(request, remainingMs);
      default:
        return unreachable(request);
    }
  }

  /**
   * Immediately pulls and applies a peer's newer entries. By default `maxMs` follows the cluster's size.
   * @throws KvError from the link, or KV_STORE_FAILED
   */
  async pullFrom(link: PeerLink, remainingMs: number, maxMs?: number): Promise<void> {
    await this.#puller.pullFrom(link, remainingMs, maxMs);
  }

  /** Persists a cluster's first entry, which this node commits alone. */
  async adopt(entry: MetadataEntry): Promise<void> {
    await this.#logReplica.learn([entry]);
  }

  /**
   * @throws KvError KV_NOT_READY until peers have had time to detect whether this node runs from an
   * old disk image and has lost its promises
   */
  async #vote(from: Hello, request: VoteRequest): Promise<MetaReply> {
    const refusal = this.#options.readiness.refusesToVote();
    if (refusal !== undefined) throw refusal;
    const reply = await this.#logReplica.vote(request);
    // The proposer sends the missing entries, but if there are too many this node must pull a
    // snapshot.
    if (reply.kind === 'behind') this.#puller.observe(request.epoch - 1, from.nodeId);
    return reply;
  }

  /**
   * Admits a node, reporting a local disk failure as KV_NOT_READY. The joining node would mistake
   * KV_STORE_FAILED for its own failure and not try another member.
   */
  async #admit(request: JoinMessage, remainingMs: number): Promise<MetaReply> {
    const { self, env } = this.#options;
    const holder = holderOf(this.#logReplica.state() ?? { members: [] }, request.member.name);
    const mayClaim =
      holder !== undefined &&
      ![self, request.member.nodeId].includes(holder.nodeId) &&
      !(await this.claims.responds(holder));
    const claims = mayClaim ? this.claims : undefined;
    const parts = { driver: this.#driver, clock: env.clock, random: env.random, claims };
    try {
      return await admitMember(parts, request, remainingMs);
    } catch (error) {
      if (!(error instanceof KvError) || error.code !== 'KV_STORE_FAILED') throw error;
      const message = `the contacted member cannot admit new nodes: ${error.message}`;
      throw new KvError('KV_NOT_READY', message, { cause: error });
    }
  }

  async #learn(from: Hello, entry: MetadataEntry): Promise<MetaReply> {
    await this.#logReplica.learn([entry]);
    const epoch = this.#logReplica.epoch();
    if (entry.epoch <= epoch) return { kind: 'ok' };
    this.#puller.observe(entry.epoch, from.nodeId);
    return { kind: 'behind', epoch };
  }

  async #openOnce(): Promise<ClusterView> {
    try {
      // This node's `--initial-nodes` must be in the log before it opens the cluster.
      const wait = ({ metadata }: ClusterView) => this.#upkeep.waitChange(metadata);
      const view = this.#logReplica.view();
      if (view && wait(view)) await this.#driver.change(wait, LIMITS.requestMs);
      return await this.#driver.change(
        ({ metadata }) => (metadata.opened ? undefined : { kind: 'open' }),
        LIMITS.requestMs,
      );
    } finally {
      this.#opening = undefined;
    }
  }

  #end(error: KvError): void {
    if (this.#ended) return;
    this.#ended = true;
    this.stop();
    this.#options.onFatal(error);
  }
}
