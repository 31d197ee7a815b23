import { KvError } from '../../core/errors.js';
import { GOSSIP_LIMITS } from '../../core/gossip-limits.js';
import { LIMITS } from '../../core/limits.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { majority } from '../../core/metadata/voters.js';
import { acrossHosts } from '../../core/views/locations.js';
import type { Timer } from '../../env/clock.js';
import type { Counter } from '../../env/metrics.js';
import type { PeerLink } from '../../env/transport.js';
import { backoffMs } from '../../stdx/backoff.js';
import type { ContextParts } from '../services.js';
import type { LogReplica } from './log-replica.js';

const FIRST_PULLS = { baseMs: LIMITS.metadataPullMs, maxMs: 16 * LIMITS.metadataPullMs };

/** Retry delay while a caller waits for an epoch. Jitter reduces it by up to half. */
const RETRY_MS = 100;

/** A node learns what it has missed within this time after it reaches the voters again. */
const CATCH_UP_MS = 5_000;
/** A long pause doubles a node's threshold of suspicion, which then stays above this for as long. */
const PAUSED_PHI = 1.5 * GOSSIP_LIMITS.suspectPhi;

export interface LogPullerOptions extends ContextParts<
  'clock' | 'random' | 'log' | 'metrics' | 'buggify' | 'liveness' | 'peers' | 'tasks'
> {
  readonly self: NodeId;
  readonly logReplica: LogReplica;
  /** Called when an admitted peer sends entries in a format that this node does not support. */
  readonly onFatal: (error: KvError) => void;
}

/**
 * Pulls missing log entries when a newer epoch is observed. It runs one pull at a time and gives up
 * after a few peers, until the epoch is observed again or a waiting caller triggers a retry.
 */
export class LogPuller {
  readonly #options: LogPullerOptions;
  readonly #pulls: Readonly<Record<'ok' | 'failed', Counter>>;
  #wanted = 0;
  /** Pulls that were sent before this node had any metadata. */
  #firstPulls = 0;
  #holder: NodeId | undefined;
  #running = false;
  #retry: Timer | undefined;

  constructor(options: LogPullerOptions) {
    this.#options = options;
    const counter = (outcome: string): Counter =>
      options.metrics.counter({
        name: 'kv_metadata_pulls_total',
        help: 'Requests to peers for missing metadata entries.',
        labels: { outcome },
      });
    this.#pulls = { ok: counter('ok'), failed: counter('failed') };
  }

  /** Starts pulling if this node is behind `epoch`, trying `holder` first. */
  observe(epoch: number, holder?: NodeId): void {
    if (this.#options.tasks.isStopping() || epoch <= this.#options.logReplica.epoch()) return;
    this.#wanted = Math.max(this.#wanted, epoch);
    this.#holder = holder ?? this.#holder;
    if (!this.#running) this.#options.tasks.spawn('metadata pull', () => this.#run());
  }

  /**
   * Pulls and applies newer entries from one peer.
   * @throws KvError from the link or `LogReplica.learn`
   */
  async pullFrom(link: PeerLink, remainingMs: number, maxMs = this.#pullMs()): Promise<void> {
    const { logReplica, buggify } = this.#options;
    const timeoutMs = Math.min(remainingMs, maxMs);
    const history = logReplica.history();
    if (logReplica.epoch() === 0) this.#firstPulls += 1;
    const reply = await link.meta({ kind: 'pull', after: logReplica.epoch(), history }, timeoutMs);
    if (reply.kind !== 'log') return;
    if (reply.snapshot !== undefined) await logReplica.install(reply.snapshot);
    const short = buggify('metadata.short-pull');
    await logReplica.learn(short ? reply.entries.slice(0, 1) : reply.entries, this.#wasAway());
  }

  /** Whether this node has just been down, paused or cut off, so that pulled entries may be old. */
  #wasAway(): boolean {
    const { liveness, logReplica, self } = this.#options;
    const voters = logReplica.state()?.voters ?? [];
    const inTouch = voters.filter((id) => {
      const seen = liveness.livenessOf(id);
      return id === self || (seen?.liveness === 'up' && seen.forMs >= CATCH_UP_MS);
    });
    const wasPaused = (liveness.activity?.().suspectPhi ?? 0) > PAUSED_PHI;
    return wasPaused || inTouch.length < majority(voters.length);
  }

  /**
   * Pulls once from each peer, or from a subset in a large cluster, within one second. It includes
   * peers that have not replied since startup, because the ones that have may be voters that were
   * lost with this node and are equally stale.
   */
  async pullFromOthers(): Promise<void> {
    const { liveness, logReplica, self } = this.#options;
    const state = logReplica.state() ?? { members: [] };
    const known = this.#listOtherMembers();
    const hasReplied = (id: NodeId): boolean =>
      liveness.livenessOf(id)?.clockOffsetMs !== undefined;
    const order = [...known.filter(hasReplied), ...known.filter((id) => !hasReplied(id))];
    const members = order.flatMap((id) => memberOf(state, id) ?? []);
    await Promise.all(
      acrossHosts(members, memberOf(state, self))
        .slice(0, LIMITS.metadataPullPeers)
        .map(({ nodeId }) => this.#tryPull(nodeId, LIMITS.metadataPullMs)),
    );
  }

  /**
   * Pulls from the voters, and resolves once a majority of them has replied.
   * @throws KvError KV_NO_VOTER_MAJORITY
   */
  async pullFromVoters(remainingMs: number): Promise<void> {
    const { logReplica, self } = this.#options;
    const voters = logReplica.state()?.voters ?? [];
    let needed = majority(voters.length);
    const replied = Promise.withResolvers<void>();
    const pulls = voters.map(async (voter) => {
      const hasReplied = voter === self || (await this.#tryPull(voter, remainingMs));
      if (hasReplied && --needed === 0) replied.resolve();
    });
    await Promise.race([replied.promise, Promise.all(pulls)]);
    if (needed > 0)
      throw new KvError('KV_NO_VOTER_MAJORITY', 'too few voters replied to confirm the metadata', {
        hints: ['kv status'],
      });
  }

  /**
   * Returns enough time to transfer a snapshot. A new node does not know the cluster's size yet, so
   * it doubles the time with each attempt.
   */
  #pullMs(): number {
    const members = this.#options.logReplica.state()?.members.length;
    if (members === undefined) return backoffMs(FIRST_PULLS, this.#firstPulls);
    return Math.max(LIMITS.metadataPullMs, members * LIMITS.metadataPullMemberMs);
  }

  /** Rejects only on a bug. */
  async #run(): Promise<void> {
    const { logReplica } = this.#options;
    this.#running = true;
    const useless = new Set<NodeId>();
    while (!this.#options.tasks.isStopping() && logReplica.epoch() < this.#wanted) {
      const source = this.#nextSource(useless);
      if (source === undefined || useless.size >= LIMITS.metadataPullPeers) break;
      const before = logReplica.epoch();
      await this.#tryPull(source, this.#pullMs());
      if (logReplica.epoch() === before) useless.add(source);
    }
    this.#running = false;
    this.#wanted = 0;
    this.#holder = undefined;
    if (!this.#options.tasks.isStopping() && logReplica.awaited() > logReplica.epoch())
      this.#retryLater();
  }

  /** Returns whether the peer replied. */
  async #tryPull(source: NodeId, timeoutMs: number): Promise<boolean> {
    const { peers, log } = this.#options;
    const link = peers.linkTo(source);
    if (link === undefined) return false;
    try {
      await this.pullFrom(link, timeoutMs);
      this.#pulls.ok.inc();
      return true;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      this.#pulls.failed.inc();
      log.debug('metadata pull failed', { peer: source, code: error.code });
      // During the hello, this code means a wire version mismatch. After the hello, it means that
      // the log is too new.
      if (error.code === 'KV_FORMAT_UNKNOWN' && link.remote() !== undefined)
        this.#options.onFatal(error);
      return false;
    }
  }

  /**
   * Picks the next peer to pull from: the known holder, then voters, then other members. Down nodes
   * come last.
   */
  #nextSource(useless: ReadonlySet<NodeId>): NodeId | undefined {
    const { liveness } = this.#options;
    const known = this.#listOtherMembers();
    const isUp = (id: NodeId): boolean => liveness.stateOf(id) !== 'down';
    const order = [
      ...(this.#holder === undefined ? [] : [this.#holder]),
      ...known.filter(isUp),
      ...known.filter((id) => !isUp(id)),
    ];
    return order.find((id) => id !== this.#options.self && !useless.has(id));
  }

  /** Returns the other members, voters first. */
  #listOtherMembers(): readonly NodeId[] {
    const { logReplica, self } = this.#options;
    const { members = [], voters = [] } = logReplica.state() ?? {};
    const present = members.filter((member) => member.state !== 'removed');
    const ids = new Set([...voters, ...present.map((member) => member.nodeId)]);
    ids.delete(self);
    return [...ids];
  }

  #retryLater(): void {
    const { tasks, random, logReplica } = this.#options;
    this.#retry?.cancel();
    this.#retry = tasks.after(RETRY_MS * (0.5 + random.nextFloat() / 2), () => {
      this.observe(logReplica.awaited());
    });
  }
}
