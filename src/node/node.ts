import { awaitedText, unfinishedByNode } from '../core/backup/restore-state.js';
import { asKvError, KvError } from '../core/errors.js';
import type { ChangesRequest, ChangesResult, FeedReader } from '../core/feed/feed-messages.js';
import { GOSSIP_LIMITS } from '../core/gossip-limits.js';
import { LIMITS } from '../core/limits.js';
import type { ClusterMetadata, NodeDescriptor } from '../core/metadata/cluster-metadata.js';
import type { ClientRequest, ClientResult } from '../core/operations.js';
import type { ScanRequest, ScanResult } from '../core/scan/scan-messages.js';
import type { ClusterSettings } from '../core/settings.js';
import { CHOOSING_VOTERS } from '../core/views/voter-state.js';
import type { Guess } from '../env/caller-access.js';
import { pause } from '../env/pause.js';
import type { TaskGroup } from '../env/task-group.js';
import { within } from '../env/within.js';
import type { WaitLog } from '../measures/wait-log.js';
import { formatDuration } from '../stdx/duration.js';
import { namesText } from '../stdx/wording.js';
import type { HashTree } from '../store/api/access.js';
import type { AdminService } from './admin/admin-service.js';
import { paceCompiler } from './admission/compiler-pace.js';
import type { BackupService } from './backup/backup-service.js';
import type { RestoreService } from './backup/restore-service.js';
import { RestoreSteps } from './backup/restore-steps.js';
import type { HintService } from './hints/hint-service.js';
import { formatAddresses } from './membership/address-fact.js';
import { ABSTAINS, FACT } from './membership/fact-names.js';
import { dialledWithinMs } from './metadata/abstention.js';
import { FormatRaise } from './metadata/format-raise.js';
import type { EventLog } from './readiness/event-log.js';
import type { NodeReadiness } from './readiness/node-readiness.js';
import { awaitedData, isAlone, missingPeers } from './readiness/readiness-checks.js';
import { awaitSpareTime } from './readiness/warm-up.js';
import type { AdminForwarder } from './reports/admin-forwarder.js';
import { revoked } from './security/peer-rules.js';
import type { MetadataService, NodeContext } from './services.js';
import { requireBackups } from './wiring/backup-services.js';
import type { ClusterServices } from './wiring/cluster-services.js';
import { enterCluster } from './wiring/enter-cluster.js';
import type { NodeOptions } from './wiring/node-options.js';
import { wireServices, type NodeServices } from './wiring/node-services.js';
import { openNode, type OpenedNode } from './wiring/open-node.js';

const REFRESH_MS = 1_000;
/** An idle node's sequence rises only with its clock ceiling, and is gossiped this rarely. */
const IDLE_REFRESH_MS = 60_000;
/** Timeout for announcing shutdown to peers. */
const ANNOUNCE_MS = 1_000;
/** Time for the ballot that confirms the metadata of restored nodes. */
const CONFIRM_MS = 3_000;
/** How long a starting node waits for a change of the voters. */
const VOTERS_MS = 3_000;
const DRAIN_STEP_MS = 10;

/**
 * One storage node. It depends only on its env, so the same code runs in production and in the
 * simulator.
 */
export class KvNode {
  readonly nodeId: string;
  readonly name: string;
  readonly readiness: NodeReadiness;
  readonly events: EventLog;
  /** The node's background work. */
  readonly tasks: TaskGroup;
  readonly #opened: OpenedNode;
  readonly #services: NodeServices;
  readonly #cluster: ClusterServices;
  readonly #context: NodeContext;
  readonly #formatRaise: FormatRaise;
  #clusterId: string;
  #announcedStop: Promise<void> | undefined;
  #closing: Promise<void> | undefined;
  #hasEnded = false;
  /** The activity when the sequence was last gossiped, and the time since. */
  #published = { activity: -1, ageMs: 0 };
  #abstaining: Promise<void> | undefined;

  private constructor(opened: OpenedNode) {
    this.#opened = opened;
    this.#clusterId = opened.directory.clusterId;
    this.nodeId = opened.directory.nodeId;
    this.name = opened.directory.name;
    this.events = opened.events;
    this.tasks = opened.tasks;
    this.readiness = opened.readiness;
    this.#services = wireServices(opened, {
      clusterId: () => this.#clusterId,
      end: (error) => this.#end(error),
      endRefused: (error) => this.#end(error, () => opened.directory.starts.noteRefusal(error)),
    });
    this.#cluster = this.#services.cluster;
    this.#context = this.#cluster.node;
    const { readiness, hlc } = opened;
    const end = (error: KvError): void => this.#end(error);
    this.#formatRaise = new FormatRaise({ ...this.#context, readiness, hlc, end });
  }

  /**
   * Opens the data directory and enters the cluster. Resolves when its peers use the node.
   * @throws KvError if opening the directory, opening the store or joining fails
   */
  static async start(options: NodeOptions): Promise<KvNode> {
    let node: KvNode | undefined;
    const opened = await openNode(options);
    try {
      node = new KvNode(opened);
      await node.#introduce();
      await node.#enterCluster();
      await node.#announceStart();
      return node;
    } catch (error) {
      if (node === undefined) await opened.close();
      else await node.stop();
      throw error;
    }
  }

  get admin(): AdminService {
    return this.#services.admin;
  }

  /** Says why the cluster is slow. */
  get latency(): NodeServices['latency'] {
    return this.#services.latency;
  }

  /** Brings the health metrics up to date. Call it before each scrape. */
  refreshHealth(): Promise<void> {
    return this.#services.health.refresh();
  }

  /** Changes the security stage and revokes node certificates. */
  get security(): ClusterServices['security'] {
    return this.#cluster.security;
  }

  /** @throws KvError KV_USAGE on a node without access to backup directories */
  get backups(): BackupService {
    return requireBackups(this.#services.backups);
  }

  /** Opens, renews and ends the snapshots of whole namespaces. */
  get snapshots(): NodeServices['data']['serial']['coordinator']['snapshots'] {
    return this.#services.data.serial.coordinator.snapshots;
  }

  /** Forwards admin calls to their target node. */
  get forwarder(): AdminForwarder {
    return this.#services.forwarder;
  }

  /** What peer discovery and the Redis listener need of gossip. */
  get peers(): Pick<
    ClusterServices['membership'],
    'isAlone' | 'missesMembers' | 'setAddress' | 'setFact' | 'announce' | 'liveFacts'
  > {
    return this.#cluster.membership;
  }

  /** Learns the metadata from a member that joined later than this node's epoch. */
  get unknownPeers(): ClusterServices['unknownPeers'] {
    return this.#cluster.unknownPeers;
  }

  /** Writes the records of a backup. */
  get restore(): RestoreService {
    return this.#services.data.restore;
  }

  /** The hints that this node stores for its peers. */
  get hints(): HintService {
    return this.#services.data.hints;
  }

  /** The cleanups that have yet to give their space back. */
  get cleanup(): NodeServices['storage']['cleanup'] {
    return this.#services.storage.cleanup;
  }

  /** The hash tree over this node's records, by slot. */
  get hashTree(): HashTree {
    return this.#opened.hashTree;
  }

  /** Returns this node's progress on the running plan. */
  plan(): ReturnType<NodeServices['topology']['report']> {
    return this.#services.topology.report();
  }

  /** Says why the node cannot yet stand in for another replica, if it cannot. */
  awaitedData(): string | undefined {
    if (this.readiness.isWarmingUp) return 'the node is warming up after its start';
    const { metadata, membership } = this.#cluster;
    const view = metadata.current();
    const { recovery } = this.#services.repair.cycle.report();
    return view && awaitedData(view.metadata, { name: this.name, recovery }, membership);
  }

  /**
   * Waits, for a bounded time, until the voters have followed the members. The operator may stop
   * another node as soon as this one is ready, and half-chosen voters might not survive that.
   */
  async awaitVoters(): Promise<void> {
    this.readiness.setAnnouncing(true);
    await this.#cluster.metadata.settlePlace(VOTERS_MS);
    const isSettled = await this.#cluster.metadata.settleVoters(VOTERS_MS);
    this.readiness.setAnnouncing(false);
    if (isSettled) return;
    this.#context.log.warn(`${CHOOSING_VOTERS}: check the status before you stop another node`);
  }

  /**
   * Warms up for at most `maxMs`, and resolves when the next node may stop. Returns undefined if no
   * client's request has reached the node since its start, so that an idle node is ready at once.
   */
  warmUp(maxMs: number, signal: AbortSignal): Promise<void> | undefined {
    const { clock, facts, log } = this.#context;
    const { replica } = this.#services.data;
    const served = (): number => replica.served();
    if (maxMs === 0 || served() === 0) return undefined;
    const startMs = clock.monotonicMs();
    this.readiness.isWarmingUp = true;
    log.info(`warming up under load for up to ${formatDuration(maxMs)}: stop no other node yet`);
    return awaitSpareTime({ clock, facts, served }, maxMs, signal).then((end) => {
      this.readiness.isWarmingUp = false;
      if (signal.aborted) return;
      const took = formatDuration(clock.monotonicMs() - startMs);
      log.info(end === 'spare' ? `warmed up in ${took}` : `still busy after ${took} of warm-up`);
    });
  }

  /** Makes the optimising compiler yield to this node's requests, until the node stops. */
  paceCompiler(allow: (isAllowed: boolean) => void): void {
    const { replica } = this.#services.data;
    paceCompiler({ ...this.#context, allow, served: () => replica.served() });
  }

  /** Says why the node seems cut off from its data centre, if it does. */
  missingPeers(): string | undefined {
    const { metadata, membership } = this.#cluster;
    const view = metadata.current();
    return view && missingPeers(view.metadata, this.name, membership);
  }

  readonly isAlone = (): boolean => {
    const view = this.metadata.current();
    return view !== undefined && isAlone(view.metadata, this.#cluster.membership);
  };

  /** Reads and changes the cluster metadata. */
  get metadata(): MetadataService {
    return this.#cluster.metadata;
  }

  /** Learns the metadata that a majority of the voters has applied. @throws KvError */
  syncWithVoters(remainingMs: number): Promise<void> {
    return this.#cluster.metadata.syncWithVoters(remainingMs);
  }

  /**
   * Whether the node has read a peer's clock since startup, or has no peers. Until then it takes no
   * timestamp from its wall clock.
   */
  hasComparedClock(): boolean {
    return this.#opened.hlc.isCompared();
  }

  /** The median of all nodes' clocks, as this node estimates it. Undefined without a reading. */
  commonWallMs(): number | undefined {
    return this.#cluster.membership.commonWallMs();
  }

  /** The cluster that this node belongs to. */
  clusterId(): string {
    return this.#clusterId;
  }

  /** What the operations that this node coordinates have lately waited for. */
  get waits(): WaitLog {
    return this.#services.data.coordinator.context.router.monitor.waits;
  }

  /** Runs one client operation; `done` is called exactly once. */
  execute(
    request: ClientRequest,
    remainingMs: number,
    done: (result: ClientResult | KvError) => void,
  ): void {
    this.#services.data.coordinator.execute(request, remainingMs, done);
  }

  readonly guess: Guess = (namespace, key) => this.#services.data.coordinator.guess(namespace, key);

  /** Returns one page of a scan. @throws KvError */
  scan(request: ScanRequest, remainingMs: number): Promise<ScanResult> {
    return this.#services.scans.page(request, remainingMs);
  }

  /** Returns one page of a change feed. @throws KvError */
  changes(
    request: ChangesRequest,
    remainingMs: number,
    reader?: FeedReader,
  ): Promise<ChangesResult> {
    return this.#services.feed.coordinator.page(request, remainingMs, reader);
  }

  /** Rejects new work and notifies peers, while in-flight work continues. Idempotent. */
  async leave(): Promise<void> {
    this.readiness.drain();
    this.#services.data.hints.stop();
    this.#publishSequence();
    this.#announcedStop ??= this.#cluster.membership.announceStopping(ANNOUNCE_MS);
    await this.#announcedStop;
  }

  /** Calls `leave`, waits up to 10 s for in-flight work, and stops. */
  async drain(): Promise<void> {
    await this.leave();
    const { budget } = this.#services.data;
    const { clock } = this.#context;
    const deadlineMs = clock.monotonicMs() + LIMITS.drainMs;
    while (budget.usedBytes > 0 && clock.monotonicMs() < deadlineMs) {
      await pause(clock, DRAIN_STEP_MS);
    }
    await this.stop();
  }

  /**
   * Stops without waiting for in-flight operations. Acknowledged writes are already durable.
   * Idempotent.
   */
  async stop(): Promise<void> {
    this.#closing ??= this.#close();
    await this.#closing;
  }

  /** Records this boot before any peer hears of it, and lets the peers refuse a copy or an image. */
  async #introduce(): Promise<void> {
    const { hello, introduction, membership, rivalGuard } = this.#cluster;
    const { starts, peers, plan } = this.#opened.directory;
    const { boot, nonce, sequence, history } = hello();
    await starts.noteStart(
      { boot, nonce, sequence, epoch: history?.epoch ?? 0 },
      peers.seen.values(),
      plan.kind === 'member' ? undefined : Math.floor(this.#context.clock.wallMs()),
    );
    if (starts.abstains()) membership.setFact(FACT.votes, ABSTAINS);
    this.#context.transport.start(this.#services.dispatch, hello);
    const { intent } = this.#opened.options;
    await rivalGuard.listen();
    await introduction.run(intent.kind === 'join' ? intent.seeds : []);
  }

  async #enterCluster(): Promise<void> {
    const env = this.#context;
    const { addresses, intent, vnodes, initialNodes, onWaiting } = this.#opened.options;
    const { membership, metadata } = this.#cluster;
    const descriptor = this.#describeSelf();
    const directory = this.#opened.directory;
    this.#clusterId = await enterCluster({
      env,
      directory,
      metadata,
      intent,
      descriptor,
      vnodes,
      initialNodes,
      onWaiting,
    });
    const view = metadata.current();
    if (view === undefined)
      throw new KvError('KV_NOT_READY', 'the node does not belong to a cluster');
    membership.setMembers(view.metadata);
    this.#followMetadata(view.metadata);
    metadata.subscribe((next) => {
      membership.setMembers(next.metadata);
      this.#followMetadata(next.metadata);
    });
    membership.setFact(FACT.address, formatAddresses(addresses));
    membership.setFact(FACT.release, env.facts.release);
    membership.start();
    // A new cluster accepts no writes until it has `initialNodes` members. Only a restarted member
    // may lower that number, so that one misconfigured new node cannot end the wait early.
    const isLower = (initialNodes ?? 0) < (view.metadata.initialNodes ?? 0);
    metadata.start(
      descriptor,
      isLower && directory.plan.kind === 'join' ? undefined : initialNodes,
    );
    this.#refreshFacts();
    this.tasks.every(
      () => this.#refreshMs(),
      () => this.#refreshFacts(),
    );
    await this.#startClock(view.metadata.settings);
    await this.#formatRaise.begin(() => this.#startWork());
    this.#checkPeersAccept();
    this.readiness.ready();
    metadata.resume();
    if (directory.starts.abstains())
      this.#abstaining = this.tasks.track(
        'regain vote',
        this.#regainVote().catch((error: unknown) => this.#end(asKvError(error))),
      );
  }

  /** Starts the background work, which takes timestamps and therefore needs the hybrid clock. */
  #startWork(): void {
    const { loadMonitor, data, repair, topology, storage, backups } = this.#services;
    const { store, options, tasks } = this.#opened;
    loadMonitor.start();
    data.latency.start();
    storage.sweeper.start();
    storage.dropped.start();
    storage.cleanups.start();
    storage.backlogs.start();
    this.#services.feed.upkeep.start();
    data.hints.start();
    data.serial.start();
    repair.start();
    topology.start();
    storage.clearing.start();
    storage.scrubber.start();
    if (options.countsKeys === true)
      for (const counts of [store.counts, store.tombstones])
        tasks.spawn('key count', () => counts.count(store, this.#context, tasks.signal));
    backups?.start();
    if (unfinishedByNode(this.metadata.current()?.metadata) === undefined) return;
    const steps = new RestoreSteps({
      ...this.#context,
      isEmpty: this.#opened.directory.restored?.stage === 'empty',
      facts: this.#cluster.membership,
      hints: data.hints,
      workers: data.restore.workers,
      recovery: () => repair.cycle.report().recovery,
    });
    tasks.spawn('restore', () => steps.run());
  }

  /**
   * Waits until the peers use this node. The operator may stop the next node as soon as this one
   * is ready, and peers that still avoided this one would then lack a quorum.
   */
  async #announceStart(): Promise<void> {
    this.readiness.setAnnouncing(true);
    const { membership } = this.#cluster;
    const failed = await membership.announceStart(this.tasks.signal);
    // A node that runs from an image or a copy waits, for a bounded time, until it votes again.
    // Members that it does not know may still dial it and reveal that it is out of date.
    const confirmMs = dialledWithinMs(membership) + CONFIRM_MS;
    if (this.#abstaining) await within(this.#context.clock, confirmMs, this.#abstaining);
    await this.#formatRaise.settle(confirmMs);
    this.readiness.setAnnouncing(false);
    const failure = this.readiness.failure();
    if (this.#hasEnded && failure !== undefined) throw failure;
    if (failed.length > 0)
      this.#context.log.warn(
        `serving without a working link to and from ${namesText(failed)}: check the status before you stop another node`,
      );
  }

  async #regainVote(): Promise<void> {
    const { signal } = this.tasks;
    await this.#cluster.metadata.regainVote(signal);
    if (signal.aborted) return;
    await this.#opened.directory.starts.endAbstention();
    this.#cluster.membership.setFact(FACT.votes, 'counted');
    const message = 'takes part in metadata decisions again: its metadata is confirmed';
    this.events.emit({ kind: 'metadata', severity: 'info', message });
  }

  /**
   * Starts the hybrid clock after comparing the local clock with the peers'. A wrong clock would
   * otherwise spread to timestamps, ceilings and every other node's hybrid clock.
   */
  async #startClock({ clockSkewMaxMs }: ClusterSettings): Promise<void> {
    const comparison = this.#cluster.membership.clockComparison(clockSkewMaxMs);
    this.readiness.waitFor('a clock comparison with its peers');
    const unsubscribe = this.readiness.subscribe(() => {
      comparison.stop();
    });
    const compared = await comparison.run();
    // A failed node skips the pull so that it exits immediately.
    if (this.readiness.failure() === undefined) await this.#cluster.metadata.syncWithPeers();
    unsubscribe();
    const failure = this.readiness.failure();
    if (failure !== undefined) throw failure;
    this.#checkPeersAccept();
    if (this.#cluster.shutOut.isRevoked()) throw revoked(this.name);
    if (!compared) this.#context.log.warn('too few peers responded to verify the local clock');
    await this.#opened.hlc.start();
  }

  #describeSelf(): NodeDescriptor {
    const { location, addresses } = this.#opened.options;
    const { nodeId, name } = this;
    return { nodeId, name, ...location, addresses, release: this.#context.facts.release };
  }

  #refreshFacts(): void {
    const activity = this.#opened.hlc.activity(this.#opened.store.sequence());
    this.#published.ageMs += this.#refreshMs();
    if (activity !== this.#published.activity || this.#published.ageMs >= IDLE_REFRESH_MS) {
      this.#published = { activity, ageMs: 0 };
      this.#publishSequence();
    }
    this.#checkPeersAccept();
    this.#cluster.membership.setFull(this.#opened.reserve.fullness() !== undefined);
  }

  /** Every member merges and stores each changed fact, so a large cluster refreshes less often. */
  #refreshMs(): number {
    const members = this.#cluster.metadata.current()?.metadata.members.length ?? 1;
    return REFRESH_MS * Math.ceil(members / GOSSIP_LIMITS.membersPerSequenceSecond);
  }

  /** Takes the node out of service while its peers refuse its certificate. */
  #checkPeersAccept(): void {
    const members = this.#cluster.metadata.current()?.metadata.members ?? [];
    const peers = members.map(({ nodeId }) => nodeId).filter((nodeId) => nodeId !== this.nodeId);
    this.readiness.setShutOut(this.#cluster.shutOut.reason(peers));
  }

  /** Gossips the durable sequence so that peers can detect a rolled-back disk. */
  #publishSequence(): void {
    this.#cluster.membership.setFact(FACT.sequence, String(this.#opened.store.sequence()));
  }

  /** Handles a fatal error: the node stops serving immediately, and exits after `note`. */
  #end(error: KvError, note?: () => Promise<void>): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    const why = this.#cluster.departure.endOf(error) ?? error;
    this.readiness.fail(why);
    const env = this.#context;
    if (note === undefined) env.fatal(why);
    else
      this.tasks.spawn('refusal note', () =>
        within(env.clock, LIMITS.drainMs, note())
          .catch((cause: unknown) =>
            env.log.error('could not record the refusal on disk', { error: cause }),
          )
          .then(() => env.fatal(why)),
      );
  }

  #followMetadata(metadata: ClusterMetadata): void {
    const refusal = this.#cluster.peerSecurity.followMetadata();
    if (refusal !== undefined) this.#end(refusal);
    this.readiness.setMaintained(metadata.maintenance?.includes(this.nodeId) === true);
    const restore = unfinishedByNode(metadata);
    this.readiness.setRestoring(restore && awaitedText(restore, metadata.members));
    this.#cluster.departure.note(metadata);
    const isLastStep = metadata.plan?.step === 'read-new';
    this.readiness.setNotice('leaving', isLastStep && this.#cluster.departure.isLeaving);
  }

  /** Shuts down in four phases. Each uses what a later one closes, which fixes their order. */
  async #close(): Promise<void> {
    await this.#endWork();
    await this.#disconnect();
    await this.#awaitWork();
    await this.#closeStore();
  }

  /**
   * Stops the background work. This comes first, while the links still work, so that the peers hear
   * of a backup that cannot go on.
   */
  async #endWork(): Promise<void> {
    this.tasks.abort();
    await this.#services.backups?.stop();
  }

  /**
   * Closes the links. That fails the calls in flight, so no task waits for a peer in the next
   * phase.
   */
  async #disconnect(): Promise<void> {
    const { membership, metadata } = this.#cluster;
    const { serial, coordinator } = this.#services.data;
    membership.stop();
    metadata.stop();
    serial.close();
    coordinator.close();
    await this.#context.transport.close();
  }

  /**
   * Waits for the tasks while the store is still open, because they save their positions and what
   * they know of peers.
   */
  async #awaitWork(): Promise<void> {
    await this.#cluster.peerMemory.close();
    await this.#cluster.membership.idle();
    await this.#cluster.metadata.idle();
    await this.tasks.idle();
  }

  /**
   * Closes the clock and the store. This comes last, because the clock's final ceiling must lie
   * above every timestamp that a task took.
   */
  async #closeStore(): Promise<void> {
    // The ceiling cannot be lowered after a failed write. The only effect is that the clock starts
    // slightly ahead on the next boot.
    if (this.readiness.failure() === undefined) await this.#opened.hlc.close();
    else this.#opened.hlc.stop();
    await this.#opened.close();
  }
}
