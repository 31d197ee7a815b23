import { asKvError, KvError } from '../core/errors.js';
import { GOSSIP_LIMITS } from '../core/gossip-limits.js';
import { LIMITS } from '../core/limits.js';
import type { ClusterMetadata, NodeDescriptor } from '../core/metadata/cluster-metadata.js';
import type { ClientRequest, ClientResult } from '../core/operations.js';
import type { ScanRequest, ScanResult } from '../core/scan/scan-messages.js';
import { DEFAULT_SETTINGS, type ClusterSettings } from '../core/settings.js';
import { pause } from '../env/pause.js';
import type { TaskGroup } from '../env/task-group.js';
import { within } from '../env/within.js';
import { namesText } from '../stdx/wording.js';
import type { HashTree } from '../store/api/access.js';
import { Sweeper } from '../store/api/open.js';
import type { AdminService } from './admin/admin-service.js';
import type { EventLog } from './readiness/event-log.js';
import { awaitedData, missingPeers } from './readiness/readiness-checks.js';
import type { NodeReadiness } from './readiness/node-readiness.js';
import type { BackupService } from './backup/backup-service.js';
import { PART_METHOD } from './backup/part-messages.js';
import { DroppedCleaner } from './cleanup/dropped-cleaner.js';
import type { HintService } from './hints/hint-service.js';
import { formatAddresses } from './membership/address-fact.js';
import { ABSTAINS, FACT } from './membership/fact-names.js';
import { dialledWithinMs } from './metadata/abstention.js';
import type { AdminForwarder } from './reports/admin-forwarder.js';
import { revoked } from './security/peer-rules.js';
import { PeerSecurity } from './security/peer-security.js';
import { ShutOut } from './security/shut-out.js';
import type { MetadataService } from './services.js';
import { enterCluster } from './wiring/enter-cluster.js';
import type { NodeOptions } from './wiring/node-options.js';
import { wireServices, type NodeServices } from './wiring/node-services.js';
import { openNode, type OpenedNode } from './wiring/open-node.js';

const REFRESH_MS = 1_000;
/** Timeout for announcing shutdown to peers. */
const ANNOUNCE_MS = 1_000;
/** Time for the ballot that confirms the metadata of restored nodes. */
const CONFIRM_MS = 3_000;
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
  readonly #options: NodeOptions;
  readonly #opened: OpenedNode;
  readonly #services: NodeServices;
  readonly #peerSecurity: PeerSecurity;
  readonly #shutOut: ShutOut;
  readonly #sweeper: Sweeper;
  readonly #dropped: DroppedCleaner;
  #clusterId: string;
  #left: Promise<void> | undefined;
  #stopped: Promise<void> | undefined;
  #ended = false;
  #abstaining: Promise<void> | undefined;

  private constructor(given: NodeOptions, opened: OpenedNode) {
    this.#peerSecurity = new PeerSecurity({
      env: given.env,
      events: opened.events,
      metadata: () => this.#services.metadata.current()?.metadata,
      isMember: opened.directory.plan.kind === 'member',
    });
    const options = { ...given, env: { ...given.env, transport: this.#peerSecurity.transport } };
    this.#options = options;
    this.#opened = opened;
    this.#clusterId = opened.directory.clusterId;
    this.nodeId = opened.directory.nodeId;
    this.name = opened.directory.name;
    this.events = opened.events;
    this.tasks = opened.tasks;
    this.readiness = opened.readiness;
    this.#services = wireServices({
      ...opened,
      env: options.env,
      clusterId: () => this.#clusterId,
      clientReport: () => options.clientReport?.() ?? { clientStreams: 0 },
      addresses: options.addresses,
      startedRack: options.location.rack,
      hintBytes: options.hintBytes,
      redis: options.redis,
      securityReport: () => this.#peerSecurity.report(),
      handleAdmin: async (call, remainingMs) =>
        call.method === PART_METHOD
          ? await this.backups.handlePart(call.request)
          : await (options.handleAdmin ?? refuseAdminCall)(call, remainingMs),
      backupFiles: options.backupFiles,
      measurePinned: options.measurePinned,
      repairCycleMs: options.repairCycleMs,
      scrubCycleMs: options.scrubCycleMs,
      gossipIntervalMs: options.gossipIntervalMs,
      end: (error) => {
        this.#end(error);
      },
      endRefused: (error) => {
        this.#end(error, () => opened.directory.starts.noteRefusal(error));
      },
    });
    this.#shutOut = new ShutOut({
      tls: given.env.tls,
      liveness: this.#services.membership,
      fault: () => this.#peerSecurity.blockingFault(),
    });
    this.#dropped = new DroppedCleaner({
      env: options.env,
      tasks: opened.tasks,
      store: opened.store,
      view: () => this.#services.metadata.current(),
    });
    this.#sweeper = new Sweeper({
      env: options.env,
      tasks: opened.tasks,
      store: opened.store,
      hlc: opened.hlc,
      expiry: opened.expiry,
      isCompared: () => opened.hlc.isCompared(),
      settings: () => this.#services.metadata.current()?.metadata.settings ?? DEFAULT_SETTINGS,
    });
  }

  /**
   * Opens the data directory and enters the cluster. Resolves when its peers use the node.
   * @throws KvError if opening the directory, opening the store or joining fails
   */
  static async start(given: NodeOptions): Promise<KvNode> {
    let node: KvNode | undefined;
    // The clock and the store are created before the services that they query.
    const services = (): NodeServices | undefined => node && node.#services;
    const options = { ...given, env: { ...given.env, clients: () => services()?.clients } };
    const opened = await openNode(options, services);
    try {
      node = new KvNode(options, opened);
      await node.#introduce();
      await node.#enter();
      await node.#announce();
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

  /** Brings the health metrics up to date. Call it before each scrape. */
  refreshHealth(): Promise<void> {
    return this.#services.health.refresh();
  }

  /** Changes the security stage and revokes node certificates. */
  get security(): NodeServices['security'] {
    return this.#services.security;
  }

  /** @throws KvError KV_USAGE on a node without access to backup directories */
  get backups(): BackupService {
    const { backups } = this.#services;
    if (backups === undefined) throw new KvError('KV_USAGE', 'this node makes no backups');
    return backups;
  }

  /** Forwards admin calls to their target node. */
  get forwarder(): AdminForwarder {
    return this.#services.forwarder;
  }

  /** What peer discovery and the Redis listener need of gossip. */
  get peers(): Pick<
    NodeServices['membership'],
    'isAlone' | 'missesMembers' | 'setAddress' | 'setFact' | 'announce' | 'liveFacts'
  > {
    return this.#services.membership;
  }

  /** Learns the metadata from a member that joined later than this node's epoch. */
  get unknownPeers(): NodeServices['unknownPeers'] {
    return this.#services.unknownPeers;
  }

  /** Writes the records of a backup. */
  get restore(): NodeServices['restore'] {
    return this.#services.restore;
  }

  /** The hints that this node stores for its peers. */
  get hints(): HintService {
    return this.#services.hints;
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
    const { metadata, membership, repair } = this.#services;
    const view = metadata.current();
    const { recovery } = repair.cycle.report();
    return view && awaitedData(view.metadata, { name: this.name, recovery }, membership);
  }

  /** Says why the node seems cut off from its data centre, if it does. */
  missingPeers(): string | undefined {
    const { metadata, membership } = this.#services;
    const view = metadata.current();
    return view && missingPeers(view.metadata, this.name, membership);
  }

  /** Reads and changes the cluster metadata. */
  get metadata(): MetadataService {
    return this.#services.metadata;
  }

  /** Learns the metadata that a majority of the voters has applied. @throws KvError */
  syncWithVoters(remainingMs: number): Promise<void> {
    return this.#services.metadata.syncWithVoters(remainingMs);
  }

  /**
   * Whether the node has read a peer's clock since startup, or has no peers. Until then it issues
   * no timestamps.
   */
  hasComparedClock(): boolean {
    return this.#opened.hlc.isCompared();
  }

  /** The median of all nodes' clocks, as this node estimates it. Undefined without a reading. */
  commonWallMs(): number | undefined {
    return this.#services.membership.commonWallMs();
  }

  /** The cluster that this node belongs to. */
  clusterId(): string {
    return this.#clusterId;
  }

  /** Runs one client operation; `done` is called exactly once. */
  execute(
    request: ClientRequest,
    remainingMs: number,
    done: (result: ClientResult | KvError) => void,
  ): void {
    this.#services.coordinator.execute(request, remainingMs, done);
  }

  /** Returns one page of a scan. @throws KvError */
  scan(request: ScanRequest, remainingMs: number): Promise<ScanResult> {
    return this.#services.scans.page(request, remainingMs);
  }

  /** Rejects new work and notifies peers, while in-flight work continues. Idempotent. */
  async leave(): Promise<void> {
    this.readiness.drain();
    this.#services.hints.stop();
    this.#publishSequence();
    this.#left ??= this.#services.membership.announceStopping(ANNOUNCE_MS);
    await this.#left;
  }

  /** Calls `leave`, waits up to 10 s for in-flight work, and stops. */
  async drain(): Promise<void> {
    await this.leave();
    const { budget } = this.#services;
    const { clock } = this.#options.env;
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
    this.#stopped ??= this.#close();
    await this.#stopped;
  }

  async #introduce(): Promise<void> {
    const { dispatch, hello, introduction, membership } = this.#services;
    const { starts, peers } = this.#opened.directory;
    const { boot, nonce, sequence, history } = hello();
    await starts.noteStart(
      { boot, nonce, sequence, epoch: history?.epoch ?? 0 },
      peers.seen.values(),
    );
    if (starts.abstains()) membership.setFact(FACT.votes, ABSTAINS);
    this.#options.env.transport.start(dispatch, hello);
    const { intent } = this.#options;
    await introduction.run(intent.kind === 'join' ? intent.seeds : []);
  }

  async #enter(): Promise<void> {
    const { env, addresses, intent, vnodes, initialNodes } = this.#options;
    const { membership, metadata } = this.#services;
    const descriptor = this.#descriptor();
    const directory = this.#opened.directory;
    this.#clusterId = await enterCluster({
      env,
      directory,
      metadata,
      intent,
      descriptor,
      vnodes,
      initialNodes,
      onWaiting: this.#options.onWaiting,
    });
    const view = metadata.current();
    if (view === undefined)
      throw new KvError('KV_NOT_READY', 'the node does not belong to a cluster');
    membership.setMembers(view.metadata);
    this.#note(view.metadata);
    metadata.subscribe((next) => {
      membership.setMembers(next.metadata);
      this.#note(next.metadata);
    });
    membership.setFact(FACT.address, formatAddresses(addresses));
    membership.setFact(FACT.release, env.facts.release);
    membership.start();
    // Only a restart corrects the number downwards, so that one new node cannot end the wait early.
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
    this.#services.clients.start();
    this.#sweeper.start();
    this.#dropped.start();
    this.#services.hints.start();
    this.#services.serial.start();
    this.#services.repair.start();
    this.#services.topology.start();
    this.#services.storage.clearing.start();
    this.#services.storage.scrubber.start();
    const { store } = this.#opened;
    if (this.#options.countsKeys === true)
      this.tasks.spawn('key count', () => store.counts.count(store, env, this.tasks.signal));
    this.#services.backups?.start();
    this.#checkPeersAccept();
    this.readiness.ready();
    metadata.resume();
    if (directory.starts.abstains())
      this.#abstaining = this.tasks.track(
        'regain vote',
        this.#regainVote().catch((error: unknown) => this.#end(asKvError(error))),
      );
  }

  /** The operator may stop the next node as soon as this one is ready. */
  async #announce(): Promise<void> {
    this.readiness.setAnnouncing(true);
    const { membership } = this.#services;
    const failed = await membership.announceStart(this.tasks.signal);
    // An image or a copy takes no clients while members that it does not know may still turn up.
    const confirmMs = dialledWithinMs(membership) + CONFIRM_MS;
    if (this.#abstaining) await within(this.#options.env.clock, confirmMs, this.#abstaining);
    this.readiness.setAnnouncing(false);
    const failure = this.readiness.failure();
    if (this.#ended && failure !== undefined) throw failure;
    if (failed.length > 0)
      this.#options.env.log.warn(
        `serving without a working link to and from ${namesText(failed)}: check the status before you stop another node`,
      );
  }

  async #regainVote(): Promise<void> {
    const { signal } = this.tasks;
    await this.#services.metadata.regainVote(signal);
    if (signal.aborted) return;
    await this.#opened.directory.starts.endAbstention();
    this.#services.membership.setFact(FACT.votes, 'counted');
    const message = 'takes part in metadata decisions again: its metadata is confirmed';
    this.events.emit({ kind: 'metadata', severity: 'info', message });
  }

  /**
   * Starts the hybrid clock after comparing the local clock with the peers'. A wrong clock would
   * otherwise spread to timestamps, ceilings and every other node's hybrid clock.
   */
  async #startClock({ clockSkewMaxMs }: ClusterSettings): Promise<void> {
    const comparison = this.#services.membership.clockComparison(clockSkewMaxMs);
    this.readiness.waitFor('a clock comparison with its peers');
    const unsubscribe = this.readiness.subscribe(() => {
      comparison.stop();
    });
    const compared = await comparison.run();
    // A failed node skips the pull so that it exits immediately.
    if (this.readiness.failure() === undefined) await this.#services.metadata.syncWithPeers();
    unsubscribe();
    const failure = this.readiness.failure();
    if (failure !== undefined) throw failure;
    this.#checkPeersAccept();
    if (this.#shutOut.isRevoked()) throw revoked(this.name);
    if (!compared) this.#options.env.log.warn('too few peers responded to verify the local clock');
    await this.#opened.hlc.start();
  }

  #descriptor(): NodeDescriptor {
    const { location, addresses, env } = this.#options;
    const { nodeId, name } = this;
    return { nodeId, name, ...location, addresses, release: env.facts.release };
  }

  #refreshFacts(): void {
    this.#publishSequence();
    this.#checkPeersAccept();
    this.#services.membership.setFull(this.#opened.disk.fullness() !== undefined);
  }

  /** Every member merges and stores each changed fact, so a large cluster refreshes less often. */
  #refreshMs(): number {
    const members = this.#services.metadata.current()?.metadata.members.length ?? 1;
    return REFRESH_MS * Math.ceil(members / GOSSIP_LIMITS.membersPerSequenceSecond);
  }

  #checkPeersAccept(): void {
    const members = this.#services.metadata.current()?.metadata.members ?? [];
    const peers = members.map(({ nodeId }) => nodeId).filter((nodeId) => nodeId !== this.nodeId);
    this.readiness.setShutOut(this.#shutOut.reason(peers));
  }

  /** Gossips the durable sequence so that peers can detect a rolled-back disk. */
  #publishSequence(): void {
    this.#services.membership.setFact(FACT.sequence, String(this.#opened.store.sequence()));
  }

  /** Handles a fatal error: the node stops serving immediately, and exits after `note`. */
  #end(error: KvError, note?: () => Promise<void>): void {
    if (this.#ended) return;
    this.#ended = true;
    const why = this.#services.departure.endOf(error) ?? error;
    this.readiness.fail(why);
    const { env } = this.#options;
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

  #note(metadata: ClusterMetadata): void {
    this.#peerSecurity.applied();
    this.readiness.setMaintained(metadata.maintenance?.includes(this.nodeId) === true);
    this.#services.departure.note(metadata);
    const isLastStep = metadata.plan?.step === 'read-new';
    this.readiness.setNotice('leaving', isLastStep && this.#services.departure.isLeaving);
  }

  /** Shuts down in four phases. Each uses what a later one closes, which fixes their order. */
  async #close(): Promise<void> {
    await this.#endWork();
    await this.#disconnect();
    await this.#awaitWork();
    await this.#closeStore();
  }

  /** First, while the links still work, so that the peers hear of a backup that cannot go on. */
  async #endWork(): Promise<void> {
    this.tasks.abort();
    await this.#services.backups?.stop();
  }

  /** Before the wait: closing the links fails the calls in flight, so no task waits for a peer. */
  async #disconnect(): Promise<void> {
    const { membership, metadata, serial, coordinator } = this.#services;
    membership.stop();
    metadata.stop();
    serial.close();
    coordinator.close();
    await this.#options.env.transport.close();
  }

  /** While the store is open, because tasks save their positions and what they know of peers. */
  async #awaitWork(): Promise<void> {
    await this.#services.peerMemory.close();
    await this.#services.membership.idle();
    await this.tasks.idle();
  }

  /** Last, because the clock's final ceiling must lie above every timestamp that a task took. */
  async #closeStore(): Promise<void> {
    // The ceiling cannot be lowered after a failed write. The only effect is that the clock starts
    // slightly ahead on the next boot.
    if (this.readiness.failure() === undefined) await this.#opened.hlc.close();
    else this.#opened.hlc.stop();
    await this.#opened.close();
  }
}

function refuseAdminCall(): Promise<never> {
  return Promise.reject(new KvError('KV_NOT_READY', 'this node does not accept forwarded calls'));
}
