import { KvError } from '../../core/errors.js';
import { GOSSIP_LIMITS, scaledMs } from '../../core/gossip-limits.js';
import type { ControlReply, ControlRequest, Hello } from '../../core/messages.js';
import type {
  ClusterMetadata,
  NodeAddresses,
  NodeId,
} from '../../core/metadata/cluster-metadata.js';
import type { EventSink } from '../../core/views/event-views.js';
import type { GossipActivity } from '../../core/views/gossip-views.js';
import type { LivenessState, PeerLivenessView } from '../../core/views/node-views.js';
import type { NodeEnv } from '../../env/env.js';
import { TaskGroup } from '../../env/task-group.js';
import type { PeerAddress, PeerLink } from '../../env/transport.js';
import { unreachable } from '../../stdx/unreachable.js';
import type { LivenessService, PeerDirectory, PeerLinkFailure } from '../services.js';
import { AddressBook, type AddressStore } from './address-book.js';
import { statedAddresses } from './address-fact.js';
import { ClockComparison } from './clock-comparison.js';
import { ClockOffsets, type OwnClocks } from './clock-offset.js';
import { ContactLog } from './contact-log.js';
import {
  newEndpoint,
  stateFact,
  factOf,
  type EndpointState,
  type Incarnation,
} from './endpoint-state.js';
import { EndpointTable } from './endpoint-table.js';
import { ABSTAINS, FACT, FAILED, FULL, STOPPING } from './fact-names.js';
import { GossipEvents, type PeerSeen } from './gossip-events.js';
import { Gossiper } from './gossiper.js';
import { LivenessView } from './liveness-view.js';
import { LivenessWatch } from './liveness-watch.js';
import { MemberList } from './member-list.js';
import { MembershipMetrics } from './membership-metrics.js';
import { PeerLinks } from './peer-links.js';
import { PeerSearch } from './peer-search.js';
import type { Candidates, Draw } from './peer-selection.js';
import { Prober } from './prober.js';
import { announceStart } from './start-announcement.js';

/** Rounds between checks for expired tombstones. */
const TOMBSTONE_ROUNDS = 60;
/**
 * Maximum random delay of the first round, so nodes started together do not gossip simultaneously.
 */
const FIRST_ROUND_MS = 100;

export interface MembershipOptions {
  readonly env: Pick<NodeEnv, 'clock' | 'random' | 'transport' | 'log' | 'metrics' | 'buggify'>;
  readonly self: Incarnation & { readonly name: string };
  readonly events: EventSink;
  readonly lead?: ClockOffsets['lead'];
  readonly trustsClock?: boolean | undefined;
  readonly intervalMs?: number | undefined;
  readonly addresses?: AddressStore | undefined;
  /** Whether this process lacks processor time. */
  readonly isStarved?: (() => boolean) | undefined;
  /**
   * Called when a peer has a newer epoch than the last one passed to `setMembers`. Repeats every
   * round until this node catches up.
   */
  readonly onEpochSeen: (epoch: number, nodeId: NodeId) => void;
  readonly onPeerSeen: (seen: PeerSeen) => void;
  /** Returns the error with which this node refused a peer's identity in its latest hello. */
  readonly identityRefusalOf?: ((nodeId: NodeId) => KvError | undefined) | undefined;
}

/**
 * Tracks the liveness and addresses of nodes through gossip and probes. Liveness affects routing,
 * never ownership. This class handles all control requests and owns the links to all peers.
 */
export class Membership implements LivenessService, PeerDirectory {
  readonly #options: MembershipOptions;
  readonly #table: EndpointTable;
  readonly #links: PeerLinks;
  readonly #addressBook: AddressBook;
  readonly #memberList: MemberList;
  readonly #clocks: ClockOffsets;
  readonly #metrics: MembershipMetrics;
  readonly #contacts: ContactLog;
  readonly #prober: Prober;
  readonly #watch: LivenessWatch;
  readonly #livenessView: LivenessView;
  readonly #gossipEvents: GossipEvents;
  readonly #gossiper: Gossiper;
  readonly #search: PeerSearch;
  readonly #tasks: TaskGroup;

  constructor(options: MembershipOptions) {
    const { env, self, events, onEpochSeen, onPeerSeen } = options;
    const { clock, buggify } = env;
    const linkTo = (nodeId: NodeId): PeerLink | undefined => this.linkTo(nodeId);
    const draw: Draw = (bound) => this.#draw(bound);
    const helpers = (target: NodeId): readonly NodeId[] => this.#helpersFor(target);
    const nameOf = (nodeId: NodeId): string => this.nameOf(nodeId);
    this.#options = options;
    this.#clocks = new ClockOffsets(options.lead, (id) => this.#clockOf(id));
    this.#tasks = new TaskGroup(clock);
    this.#table = new EndpointTable(newEndpoint(self));
    this.#links = new PeerLinks(env.transport);
    this.#addressBook = new AddressBook(options.addresses);
    this.#memberList = new MemberList({
      table: this.#table,
      links: this.#links,
      addressBook: this.#addressBook,
      clock,
    });
    this.#metrics = new MembershipMetrics(env.metrics);
    const contacts = (this.#contacts = new ContactLog(clock));
    this.#prober = new Prober({ clock, draw, linkTo, helpers, contacts, clocks: this.#clocks });
    const watching = {
      tasks: this.#tasks,
      intervalMs: this.intervalMs(),
      clock,
      buggify,
      events,
      metrics: this.#metrics,
      prober: this.#prober,
      nameOf,
      hasAddress: (nodeId: NodeId) => this.#links.hasAddress(nodeId),
    };
    this.#watch = new LivenessWatch(watching);
    this.#livenessView = new LivenessView({
      clock,
      self,
      table: this.#table,
      links: this.#links,
      memberList: this.#memberList,
      watch: this.#watch,
      clockOffsetOf: (nodeId) => this.#clocks.offsetOf(nodeId, this.#ownClocks()),
      intervalMs: this.intervalMs(),
      identityRefusalOf: options.identityRefusalOf,
    });
    const shared = { self, memberList: this.#memberList, watch: this.#watch };
    const onRestart = (nodeId: NodeId): void => this.#useAtOnce(nodeId);
    this.#gossipEvents = new GossipEvents({ ...shared, onEpochSeen, onPeerSeen, onRestart });
    this.#gossiper = new Gossiper({
      clock,
      buggify,
      draw,
      linkTo,
      contacts,
      log: env.log.child('gossip'),
      metrics: this.#metrics,
      table: this.#table,
      clocks: this.#clocks,
      candidates: () => this.#listCandidates(),
      exchangeMs: () => this.#exchangeMs(),
      onDeltas: (applied, from) => this.#gossipEvents.onDeltas(applied, from),
    });
    const known = { addressBook: this.#addressBook, table: this.#table, watch: this.#watch };
    this.#search = new PeerSearch({ ...env, ...known, draw, gossiper: this.#gossiper });
  }

  /** Starts gossip and failure detection. The transport must be running. */
  start(): void {
    this.#memberList.refreshAddress(this.#table.selfId);
    this.#watch.start();
    this.#scheduleRound(this.#options.env.random.nextFloat() * FIRST_ROUND_MS);
  }

  /** Stops gossip and failure detection and closes all links. Later requests are refused. */
  stop(): void {
    this.#tasks.abort();
    this.#gossiper.stop();
    this.#search.stop();
    this.#links.close();
  }

  /** Resolves once the addresses learned so far are stored. */
  async idle(): Promise<void> {
    await this.#addressBook.idle();
  }

  /** Adopts the members of a newer epoch and gossips that epoch. Ignores older epochs. */
  setMembers(metadata: ClusterMetadata): void {
    if (this.#tasks.isStopping() || !this.#memberList.update(metadata, this.#gossiper.round()))
      return;
    const others = this.#memberList.others();
    this.#watch.watchOnly(others);
    this.#clocks.keepOnly(others);
    this.setFact(FACT.epoch, String(metadata.epoch));
  }

  /** Publishes a fact about this node in the next gossip rounds. */
  setFact(name: string, value: string): void {
    this.#table.setSelf(stateFact(this.#table.self(), name, value), this.#gossiper.round());
  }

  /** Waits a bounded time until the live peers use this node. Returns the names of those that do not. */
  async announceStart(signal: AbortSignal): Promise<readonly string[]> {
    const { env, self } = this.#options;
    const onReply = (peer: NodeId): void => this.#useAtOnce(peer);
    const own = { ownId: self.nodeId, peers: this, gossiper: this.#gossiper, prober: this.#prober };
    const parts = { clock: env.clock, signal, onReply, ...own };
    return (await announceStart(parts, this.#memberList.others())).map((id) => this.nameOf(id));
  }

  /** Announces shutdown directly to live peers, so they mark this node down immediately. */
  async announceStopping(remainingMs: number): Promise<void> {
    this.setFact(FACT.status, STOPPING);
    await this.#gossiper.sendOwnState(this.#inState('up'), remainingMs);
  }

  /** Publishes a fact, and sends it to live peers at once if it has changed. */
  async announce(name: string, value: string, remainingMs: number): Promise<void> {
    if (factOf(this.#table.self(), name) === value) return;
    this.setFact(name, value);
    await this.#gossiper.sendOwnState(this.#inState('up'), remainingMs);
  }

  /**
   * Returns the values of one fact on this node and on each peer that is up. It omits peers whose
   * link fails, because a link shows a crash before gossip does.
   */
  liveFacts(name: string): readonly string[] {
    return [this.#table.selfId, ...this.#inState('up')]
      .filter((nodeId) => this.#links.existing(nodeId)?.failure() === undefined)
      .map((nodeId) => this.#endpointOf(nodeId))
      .map((state) => state && factOf(state, name))
      .filter((fact) => fact !== undefined);
  }

  addressesOf(nodeId: NodeId): NodeAddresses | undefined {
    const state = this.#endpointOf(nodeId);
    return state && statedAddresses(state);
  }

  /** Whether this node has peers but has not heard from any of them since it started. */
  isAlone(): boolean {
    return !this.#tasks.isStopping() && this.#memberList.isAlone();
  }

  /** Whether there is a member that neither this node nor its peers have heard from. */
  missesMembers(): boolean {
    return this.#memberList.missesMembers();
  }

  /** Sets the address to use for a node until the node gossips one. */
  setAddress(nodeId: NodeId, address: PeerAddress): void {
    if (!this.#tasks.isStopping()) this.#memberList.setAddress(nodeId, address);
  }

  /** Handles a peer's control request. @throws KvError KV_NOT_READY after `stop`, KV_OVERLOADED */
  async handleControl(
    from: Pick<Hello, 'nodeId'>,
    request: ControlRequest,
    remainingMs: number,
  ): Promise<ControlReply> {
    if (this.#tasks.isStopping()) throw new KvError('KV_NOT_READY', 'the node has stopped');
    switch (request.kind) {
      case 'gossip-digests':
        return this.#gossiper.replyToDigests({ from: from.nodeId, ...request });
      case 'gossip-deltas':
        this.#gossiper.accept(request.deltas, from.nodeId);
        return { kind: 'ok' };
      case 'probe':
        return {
          kind: 'alive',
          wallMs: this.#options.env.clock.wallMs(),
          ahead: this.#options.lead?.ahead(),
        };
      case 'probe-for': {
        // Only a node that announces its start asks for a probe of itself.
        if (request.nodeId === from.nodeId) this.#useAtOnce(from.nodeId);
        const timeoutMs = Math.min(request.timeoutMs, remainingMs);
        return { kind: 'probed', alive: await this.#prober.probeFor(request.nodeId, timeoutMs) };
      }
      default:
        return unreachable(request);
    }
  }

  linkTo(nodeId: NodeId): PeerLink | undefined {
    return this.#tasks.isStopping() ? undefined : this.#links.linkTo(nodeId);
  }

  nameOf(nodeId: NodeId): string {
    return nodeId === this.#options.self.nodeId
      ? this.#options.self.name
      : this.#memberList.nameOf(nodeId);
  }

  intervalMs(): number {
    return this.#options.intervalMs ?? GOSSIP_LIMITS.intervalMs;
  }

  activity(): GossipActivity {
    return {
      suspectPhi: this.#watch.suspectPhi(),
      ...this.#contacts.view((id) => this.nameOf(id)),
    };
  }

  round(): number {
    return this.#gossiper.round();
  }

  stateOf(nodeId: NodeId): LivenessState {
    return nodeId === this.#options.self.nodeId ? 'up' : this.#watch.stateOf(nodeId);
  }

  /** Returns the latest metadata epoch that a node has reported as applied, or 0. */
  epochOf(nodeId: NodeId): number {
    const state = this.#endpointOf(nodeId);
    return Number((state && factOf(state, FACT.epoch)) ?? 0);
  }

  /**
   * Whether a node, possibly this one, has reported a disk failure. Such a node responds but cannot
   * store data.
   */
  hasFailed(nodeId: NodeId): boolean {
    return this.#statesFailure(nodeId, FACT.disk);
  }

  /**
   * Whether a node, possibly this one, has reported that it cannot write its metadata log. Such a
   * node responds but applies no more epochs.
   */
  hasFailedLog(nodeId: NodeId): boolean {
    return this.#statesFailure(nodeId, FACT.log);
  }

  /** Whether a node, possibly this one, has reported that its disk is too full for writes. */
  isFull(nodeId: NodeId): boolean {
    const state = this.#endpointOf(nodeId);
    return state !== undefined && factOf(state, FACT.space) === FULL;
  }

  abstains(nodeId: NodeId): boolean {
    const state = this.#endpointOf(nodeId);
    return state !== undefined && factOf(state, FACT.votes) === ABSTAINS;
  }

  /** Gossips a change of this node's disk space. A node that was never full gossips nothing. */
  setFull(isFull: boolean): void {
    if (isFull !== this.isFull(this.#options.self.nodeId))
      this.setFact(FACT.space, isFull ? FULL : 'free');
  }

  /** Returns the liveness view of every node, this node first. */
  peerLiveness(): readonly PeerLivenessView[] {
    return this.#livenessView.all();
  }

  livenessOf(nodeId: NodeId): PeerLivenessView | undefined {
    return this.#livenessView.of(nodeId);
  }

  linkFailure(nodeId: NodeId): PeerLinkFailure | undefined {
    return this.#livenessView.linkFailure(nodeId);
  }

  clockOffsetMs(): number | undefined {
    return this.#clocks.currentOffset(this.#options.env.clock);
  }

  /** Whether the cluster has a member whose clock can confirm this node's. */
  hasWitnesses(): boolean {
    return this.#memberList.hasWitnesses();
  }

  /** Whether the clock of any peer has been read, even one on this machine. */
  hasReadClock(): boolean {
    return this.#clocks.knowsAny();
  }

  /** Returns the median time of all known clocks, or undefined if no peer clock has been read. */
  commonWallMs(): number | undefined {
    return this.#clocks.commonWallMs(this.#ownClocks());
  }

  /**
   * Creates a comparison of the local clock with the peers' clocks. `boundMs` is the maximum
   * allowed skew.
   */
  clockComparison(boundMs: number): ClockComparison {
    return new ClockComparison({
      clock: this.#options.env.clock,
      draw: (bound) => this.#draw(bound),
      prober: this.#prober,
      clocks: this.#clocks,
      others: () => this.#memberList.others(),
      boundMs,
    });
  }

  /**
   * Marks a peer up and renews its link, after the peer or this node has started. Otherwise
   * requests would avoid the peer until several heartbeats had arrived and the link's backoff had
   * ended.
   */
  #useAtOnce(nodeId: NodeId): void {
    const state = this.#table.get(nodeId);
    if (this.#tasks.isStopping() || !this.#memberList.isOther(nodeId)) return;
    if (state !== undefined && factOf(state, FACT.status) === STOPPING) return;
    this.#links.renew(nodeId, state?.boot ?? 0);
    this.#watch.markStarted(nodeId);
  }

  /** Returns the clock that a peer counts as. With `--trust clock`, each node has its own. */
  #clockOf(nodeId: NodeId): string | undefined {
    const isOwn = this.#options.trustsClock === true && this.#memberList.isOther(nodeId);
    return isOwn ? nodeId : this.#memberList.witnessOf(nodeId);
  }

  #helpersFor(target: NodeId): readonly NodeId[] {
    const up = this.#inState('up').filter((id) => id !== target);
    return this.#memberList.pickIndependent(up, GOSSIP_LIMITS.indirectProbes);
  }

  #statesFailure(nodeId: NodeId, fact: string): boolean {
    const state = this.#endpointOf(nodeId);
    return state !== undefined && factOf(state, fact) === FAILED;
  }

  /** Returns a node's gossip state, if known. */
  #endpointOf(nodeId: NodeId): EndpointState | undefined {
    return nodeId === this.#options.self.nodeId ? this.#table.self() : this.#table.get(nodeId);
  }

  #scheduleRound(delayMs: number): void {
    this.#tasks.after(delayMs, () => {
      // Schedule the next round first to keep a steady rate. Jitter of 5 % either way stops nodes
      // from synchronising.
      const jitter = 0.95 + this.#options.env.random.nextFloat() / 10;
      this.#scheduleRound(this.intervalMs() * jitter);
      this.#gossiper.runRound();
      this.#search.runRound();
      this.#gossipEvents.remindOfEpoch();
      if (this.round() % GOSSIP_LIMITS.downLinkRounds === 0) this.#closeDownLinks();
      if (this.round() % TOMBSTONE_ROUNDS === 0) this.#memberList.dropSpentTombstones();
    });
  }

  /**
   * A message needs several turns of the event loop, so a starved node reads every reply late. If it
   * gave up on them, it would hear of no peer, and would spread its heartbeat no better than a deaf node.
   */
  #exchangeMs(): number {
    const isStarved = this.#options.isStarved?.() === true;
    const patientMs = isStarved ? scaledMs('downAfterMs', this.intervalMs()) : 0;
    return Math.max(GOSSIP_LIMITS.exchangeMs, patientMs);
  }

  #closeDownLinks(): void {
    const down = this.#inState('down');
    this.#links.closeUnused(down.length > GOSSIP_LIMITS.downLinks ? down : []);
  }

  #listCandidates(): Candidates {
    const live: NodeId[] = [];
    const down: NodeId[] = [];
    for (const [id, state] of this.#watch.liveness()) (state === 'down' ? down : live).push(id);
    return { live, down, seeds: this.#memberList.seeds() };
  }

  #inState(wanted: LivenessState): readonly NodeId[] {
    return this.#watch.inState(wanted);
  }

  #draw(bound: number): number {
    return Math.floor(this.#options.env.random.nextFloat() * bound);
  }

  #ownClocks(): OwnClocks {
    const { clock } = this.#options.env;
    return { wallMs: clock.wallMs(), monoMs: clock.monotonicMs() };
  }
}
