import { KvError } from '../../core/errors.js';
import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import type { ControlReply, ControlRequest, Hello } from '../../core/messages.js';
import type {
  ClusterMetadata,
  NodeAddresses,
  NodeId,
} from '../../core/metadata/cluster-metadata.js';
import type { LivenessState, SightingView } from '../../core/views/node-views.js';
import type { Timer } from '../../env/clock.js';
import type { NodeEnv } from '../../env/env.js';
import type { PeerAddress, PeerLink } from '../../env/transport.js';
import { unreachable } from '../../stdx/unreachable.js';
import type { EventSink, LivenessService, PeerDirectory } from '../services.js';
import { statedAddresses } from './address-fact.js';
import { ClockComparison } from './clock-comparison.js';
import { ClockOffsets, type OwnClocks } from './clock-offset.js';
import {
  newEndpoint,
  stateFact,
  factOf,
  type EndpointState,
  type Incarnation,
} from './endpoint-state.js';
import { EndpointTable } from './endpoint-table.js';
import { FACT, FAILED, STOPPING } from './fact-names.js';
import { GossipEvents, type PeerSeen } from './gossip-events.js';
import { Gossiper } from './gossiper.js';
import { LivenessView } from './liveness-view.js';
import { LivenessWatch } from './liveness-watch.js';
import { MembershipMetrics } from './membership-metrics.js';
import { PeerLinks } from './peer-links.js';
import type { Candidates, Draw } from './peer-selection.js';
import { Prober } from './prober.js';
import { Roster } from './roster.js';

/** Rounds between two looks for tombstones that may go. */
const TOMBSTONE_ROUNDS = 60;
/** The first round begins within this time, so that nodes started together do not speak at once. */
const FIRST_ROUND_MS = 100;

export interface MembershipOptions {
  readonly env: Pick<NodeEnv, 'clock' | 'random' | 'transport' | 'log' | 'metrics' | 'buggify'>;
  readonly self: Incarnation & { readonly name: string };
  readonly events: EventSink;
  /** A node has applied an epoch beyond the one last given to `setMembers`; called again each round until it is. */
  readonly onEpochSeen: (epoch: number, nodeId: NodeId) => void;
  readonly onPeerSeen: (seen: PeerSeen) => void;
}

/**
 * Who is alive and where, learnt by gossip and probes: decides whom to send to now, never who owns what.
 * The transport hands it every control request; it owns the links to all peers.
 */
export class Membership implements LivenessService, PeerDirectory {
  readonly #options: MembershipOptions;
  readonly #table: EndpointTable;
  readonly #links: PeerLinks;
  readonly #roster: Roster;
  readonly #clocks = new ClockOffsets();
  readonly #metrics: MembershipMetrics;
  readonly #prober: Prober;
  readonly #watch: LivenessWatch;
  readonly #sightings: LivenessView;
  readonly #news: GossipEvents;
  readonly #gossiper: Gossiper;
  #roundTimer: Timer | undefined;
  #stopped = false;

  constructor(options: MembershipOptions) {
    const { env, self, events, onEpochSeen, onPeerSeen } = options;
    const { clock, buggify } = env;
    const linkTo = (nodeId: NodeId): PeerLink | undefined => this.linkTo(nodeId);
    const draw: Draw = (bound) => this.#draw(bound);
    const helpers = (): readonly NodeId[] => this.#inState('up');
    const nameOf = (nodeId: NodeId): string => this.nameOf(nodeId);
    this.#options = options;
    this.#table = new EndpointTable(newEndpoint(self));
    this.#links = new PeerLinks(env.transport);
    this.#roster = new Roster({ table: this.#table, links: this.#links, clock });
    this.#metrics = new MembershipMetrics(env.metrics);
    this.#prober = new Prober({ clock, draw, linkTo, helpers, clocks: this.#clocks });
    const watching = {
      clock,
      buggify,
      events,
      metrics: this.#metrics,
      prober: this.#prober,
      nameOf,
    };
    this.#watch = new LivenessWatch(watching);
    this.#sightings = new LivenessView({
      clock,
      self,
      table: this.#table,
      links: this.#links,
      roster: this.#roster,
      watch: this.#watch,
      clockOffsetOf: (nodeId) => this.#clocks.offsetOf(nodeId, this.#ownClocks()),
    });
    const told = { self, roster: this.#roster, watch: this.#watch };
    this.#news = new GossipEvents({ ...told, onEpochSeen, onPeerSeen });
    this.#gossiper = new Gossiper({
      clock,
      buggify,
      draw,
      linkTo,
      log: env.log.child('gossip'),
      metrics: this.#metrics,
      table: this.#table,
      clocks: this.#clocks,
      candidates: () => this.#candidates(),
      heard: (applied, from) => {
        this.#news.heard(applied, from);
      },
    });
  }

  /** Begins to gossip and to watch; the transport must have been started. */
  start(): void {
    this.#watch.start();
    this.#scheduleRound(this.#options.env.random.nextFloat() * FIRST_ROUND_MS);
  }

  /** Ends rounds, judgements and links; what still arrives is refused. */
  stop(): void {
    this.#stopped = true;
    this.#roundTimer?.cancel();
    this.#watch.stop();
    this.#gossiper.stop();
    this.#links.close();
  }

  /** Takes over the members of a newer epoch and states that epoch; an older one changes nothing. */
  setMembers(metadata: ClusterMetadata): void {
    if (this.#stopped || !this.#roster.update(metadata, this.#gossiper.round())) return;
    const others = this.#roster.others();
    this.#watch.watchOnly(others);
    this.#clocks.keepOnly(others);
    this.setFact(FACT.epoch, String(metadata.epoch));
  }

  /** States a fact about this node; it spreads with the next rounds. */
  setFact(name: string, value: string): void {
    this.#table.setSelf(stateFact(this.#table.self(), name, value), this.#gossiper.round());
  }

  /** Says that this node goes out of service, at once to the peers that live: they take it for down without waiting. */
  async announceStopping(remainingMs: number): Promise<void> {
    this.setFact(FACT.status, STOPPING);
    await this.#gossiper.tellSelf(this.#inState('up'), remainingMs);
  }

  addressesOf(nodeId: NodeId): NodeAddresses | undefined {
    const state = this.#endpointOf(nodeId);
    return state && statedAddresses(state);
  }

  /** Whether no other node has been heard since the start, though there are some. */
  isAlone(): boolean {
    return !this.#stopped && this.#roster.isAlone();
  }

  /** Says where a node is, until it says so itself. */
  tellAddress(nodeId: NodeId, address: PeerAddress): void {
    if (!this.#stopped) this.#roster.tellAddress(nodeId, address);
  }

  /** Answers a control request of a peer. @throws KvError KV_NOT_READY after `stop`, KV_OVERLOADED */
  async handleControl(
    from: Pick<Hello, 'nodeId'>,
    request: ControlRequest,
    remainingMs: number,
  ): Promise<ControlReply> {
    if (this.#stopped) throw new KvError('KV_NOT_READY', 'the node has stopped');
    switch (request.kind) {
      case 'gossip-digests':
        return this.#gossiper.answer({ from: from.nodeId, ...request });
      case 'gossip-deltas':
        this.#gossiper.accept(request.deltas, from.nodeId);
        return { kind: 'ok' };
      case 'probe':
        return { kind: 'alive', wallMs: this.#options.env.clock.wallMs() };
      case 'probe-for': {
        const timeoutMs = Math.min(request.timeoutMs, remainingMs);
        return { kind: 'probed', alive: await this.#prober.probeFor(request.nodeId, timeoutMs) };
      }
      default:
        return unreachable(request);
    }
  }

  linkTo(nodeId: NodeId): PeerLink | undefined {
    return this.#stopped ? undefined : this.#links.linkTo(nodeId);
  }

  nameOf(nodeId: NodeId): string {
    return nodeId === this.#options.self.nodeId
      ? this.#options.self.name
      : this.#roster.nameOf(nodeId);
  }

  round(): number {
    return this.#gossiper.round();
  }

  stateOf(nodeId: NodeId): LivenessState {
    return nodeId === this.#options.self.nodeId ? 'up' : this.#watch.stateOf(nodeId);
  }

  /** The newest epoch of the metadata log that a node has said to have applied; 0 when it has said nothing. */
  epochOf(nodeId: NodeId): number {
    const state = this.#endpointOf(nodeId);
    return Number((state && factOf(state, FACT.epoch)) ?? 0);
  }

  /** Whether a node, or this one, has said that its disk failed: it answers, and takes nothing down. */
  hasFailed(nodeId: NodeId): boolean {
    return this.#statesFailure(nodeId, FACT.disk);
  }

  /** Whether a node, or this one, has said that it cannot write its metadata log: it answers, and applies no epoch any more. */
  hasFailedLog(nodeId: NodeId): boolean {
    return this.#statesFailure(nodeId, FACT.log);
  }

  /** This node first, then the others. */
  sightings(): readonly SightingView[] {
    return this.#sightings.all();
  }

  sightingOf(nodeId: NodeId): SightingView | undefined {
    return this.#sightings.of(nodeId);
  }

  clockOffsetMs(): number | undefined {
    return this.#clocks.ownOffset(this.#ownClocks());
  }

  /** Whether other nodes are members. */
  hasOthers(): boolean {
    return this.#roster.others().size > 0;
  }

  /** The time by the median of all clocks that were read; undefined when none was. */
  commonWallMs(): number | undefined {
    return this.#clocks.commonWallMs(this.#ownClocks());
  }

  /** A comparison of the own clock with those of the peers; `boundMs` is how far clocks may be apart. */
  clockComparison(boundMs: number): ClockComparison {
    return new ClockComparison({
      clock: this.#options.env.clock,
      draw: (bound) => this.#draw(bound),
      prober: this.#prober,
      clocks: this.#clocks,
      others: () => this.#roster.others(),
      boundMs,
    });
  }

  #statesFailure(nodeId: NodeId, fact: string): boolean {
    const state = this.#endpointOf(nodeId);
    return state !== undefined && factOf(state, fact) === FAILED;
  }

  /** What a node has said of itself, as far as it is known here. */
  #endpointOf(nodeId: NodeId): EndpointState | undefined {
    return nodeId === this.#options.self.nodeId ? this.#table.self() : this.#table.get(nodeId);
  }

  #scheduleRound(delayMs: number): void {
    this.#roundTimer = this.#options.env.clock.after(delayMs, () => {
      // Scheduled first, with 5 % of jitter either way, so that rounds keep their rhythm and nodes do not fall into step.
      const jitter = 0.95 + this.#options.env.random.nextFloat() / 10;
      this.#scheduleRound(GOSSIP_LIMITS.intervalMs * jitter);
      this.#gossiper.runRound();
      this.#news.remindOfEpoch();
      if (this.round() % TOMBSTONE_ROUNDS === 0) this.#roster.dropSpentTombstones();
    });
  }

  #candidates(): Candidates {
    const live: NodeId[] = [];
    const down: NodeId[] = [];
    for (const [id, state] of this.#watch.liveness()) (state === 'down' ? down : live).push(id);
    return { live, down, seeds: this.#roster.seeds() };
  }

  #inState(wanted: LivenessState): readonly NodeId[] {
    return this.#watch.liveness().flatMap(([id, state]) => (state === wanted ? id : []));
  }

  #draw(bound: number): number {
    return Math.floor(this.#options.env.random.nextFloat() * bound);
  }

  #ownClocks(): OwnClocks {
    const { clock } = this.#options.env;
    return { wallMs: clock.wallMs(), monoMs: clock.monotonicMs() };
  }
}
