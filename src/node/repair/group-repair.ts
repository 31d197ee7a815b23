import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { RepairQuestion, RepairReply } from '../../core/repair/repair-messages.js';
import type { ClusterSettings } from '../../core/settings.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import type { Random } from '../../env/random.js';
import { streamRateOf } from '../rebalance/planned-views.js';
import type { HlcService, LivenessService, MetadataService, PeerDirectory } from '../services.js';
import type { PurgeWatermarks } from '../store/purge-watermarks.js';
import { forgottenAgeMs } from './forgotten-age.js';
import { RangeRepair } from './range-repair.js';
import { NOTHING_DONE, sumOf, type RangeRepairResult } from './range-result.js';
import { isCurrent, type RepairGroup } from './repair-groups.js';
import { REPAIR_LIMITS } from './repair-limits.js';
import { RepairPace } from './repair-pace.js';
import { notingRefusals, type RepairPartner } from './repair-partner.js';
import type { RepairReplica } from './repair-replica.js';

export interface GroupRepairParts {
  readonly ownId: NodeId;
  readonly clock: Clock;
  readonly random: Pick<Random, 'nextU32'>;
  readonly metadata: MetadataService;
  readonly liveness: LivenessService;
  readonly peers: PeerDirectory;
  readonly replica: RepairReplica;
  readonly hlc: HlcService;
  readonly floors: PurgeWatermarks;
}

/** Who wants a repair, and how it may go. */
export interface GroupRepairOrder {
  /** The repair ends, between two slots, when it comes. */
  readonly signal: AbortSignal;
  /** The highest rate; asked for again and again. */
  readonly bytesPerSecond: number;
  /** Told of each step that the repair begins. */
  readonly onStep?: ((step: string) => void) | undefined;
  /** Told of all that the repair has done so far, whenever it has done something. */
  readonly onDone?: ((soFar: RangeRepairResult) => void) | undefined;
  /** Whether it is worth it among these; otherwise it does not begin. */
  readonly isEnough?: ((partners: readonly NodeId[]) => boolean) | undefined;
}

/** So large are the pages of what is copied in bulk: small ones where little may be moved, that nobody waits long behind one. */
const PAGES_PER_SECOND = 16;

/** What became of a group: `alone` when only one of several owners is alive, or the cluster holds no data yet. */
export type GroupRepairEnd = ComparedGroup | 'alone';

/** What a repair between two owners or more, or with the only one, has come to. */
export interface ComparedGroup extends RangeRepairResult {
  /** Whether all owners took part. */
  readonly isWhole: boolean;
  /** Owners that are up and were left out, with what they refused with. */
  readonly refusals: ReadonlyMap<NodeId, KvError>;
}

/** What the repairs of two groups have come to together. */
export function bothOf(a: ComparedGroup, b: ComparedGroup): ComparedGroup {
  const refusals = new Map([...a.refusals, ...b.refusals]);
  return { ...sumOf(a, b), isWhole: a.isWhole && b.isWhole, refusals };
}

/** The tries of one repair: each but the first leaves out who refused before. */
interface Tries {
  readonly refusals: Map<NodeId, KvError>;
  /** What each has done; a question of an earlier one may still be under way. */
  readonly done: RangeRepairResult[];
}

/** Repairs groups of ranges between those of their owners that are alive, over links to them; whoever drives need not be one of them. */
export class GroupRepairs {
  readonly #parts: GroupRepairParts;
  /** How fast each node is given records. */
  readonly pace: RepairPace;

  constructor(parts: GroupRepairParts) {
    this.#parts = parts;
    this.pace = new RepairPace(parts.clock);
  }

  /**
   * Owners that are up and refuse are left out like those that are down, unless too few are left without them.
   * @throws KvError when no owner is alive, a partner cannot be asked or has other owners in mind, or the signal has come
   */
  async run(group: RepairGroup, order: GroupRepairOrder): Promise<GroupRepairEnd> {
    const tries: Tries = { refusals: new Map(), done: [] };
    for (;;) {
      const known = tries.refusals.size;
      try {
        return await this.#try(group, order, tries);
      } catch (error) {
        // Each owner is left out once at most, so this ends.
        if (!(error instanceof KvError) || tries.refusals.size === known) throw error;
      }
    }
  }

  async #try(group: RepairGroup, order: GroupRepairOrder, tries: Tries): Promise<GroupRepairEnd> {
    const { metadata, clock } = this.#parts;
    const { signal, onStep, onDone } = order;
    const view = metadata.current();
    if (view === undefined || !view.metadata.opened) return 'alone';
    // Questions carry the epoch of now, by which nobody could tell that an owner is not asked.
    if (!isCurrent(view, group))
      throw new KvError('KV_EPOCH_CHANGED', 'the owners have changed; plan the repair again');
    const checkpoint = (): void => {
      if (signal.aborted) throw new KvError('KV_NOT_READY', 'the repair was stopped');
    };
    const wait = async (delayMs: number): Promise<void> => {
      await pause(clock, delayMs, signal);
      checkpoint();
    };
    const found = this.#partners(group, tries.refusals, wait);
    const [asked, partners] = [[...found.keys()], [...found.values()]];
    const isEnough = order.isEnough?.(asked) !== false;
    // A single owner is equal to itself: what is old enough may be forgotten there too.
    const isAlone = partners.length < Math.min(2, group.owners.length);
    const [refusal] = tries.refusals.values();
    if (refusal !== undefined && (isAlone || !isEnough)) throw refusal;
    if (!isEnough)
      throw new KvError('KV_UNAVAILABLE', `too few owners are up: ${this.#away(group, asked)}`);
    if (partners.length === 0) throw new KvError('KV_UNAVAILABLE', 'no owner is alive');
    if (isAlone) return 'alone';
    const isWhole = partners.length === group.owners.length;
    const { runs, isMoving = false } = group;
    const gainers = asked.flatMap((id, place) => (group.gainers?.includes(id) ? [place] : []));
    const floorMs = isWhole && !isMoving ? this.#floorMs(group, view.metadata.settings) : 0;
    // The highest, or the share of it that the owner takes which takes least.
    const rateOf = (bytesPerSecond: number): number => {
      const slowest = this.pace.slowest(group.owners)?.bytesPerSecond ?? Infinity;
      return bytesPerSecond * Math.min(1, slowest / REPAIR_LIMITS.bytesPerSecond);
    };
    const bulkRate = (): number =>
      rateOf(isMoving ? order.bytesPerSecond : this.#refillRate(group.owners.length));
    const place = tries.done.push(NOTHING_DONE) - 1;
    const repair = new RangeRepair(
      { runs, partners, isWhole, floorMs, isMoving, gainers },
      {
        nowMs: () => clock.monotonicMs(),
        random: this.#parts.random,
        checkpoint,
        onStep,
        onDone: (soFar) => {
          tries.done[place] = soFar;
          onDone?.(tries.done.reduce(sumOf));
        },
        pause: wait,
        pace: (bytes) => wait((bytes * 1000) / rateOf(order.bytesPerSecond)),
        bulkPace: (bytes) => wait((bytes * 1000) / bulkRate()),
        pageBytes: () =>
          Math.max(REPAIR_LIMITS.leastPageBytes, Math.ceil(bulkRate() / PAGES_PER_SECOND)),
      },
    );
    await repair.run();
    return { ...tries.done.reduce(sumOf), isWhole, refusals: tries.refusals };
  }

  /** A node that has lost its ranges is given them as fast as one that gains some; each owner may drive some of them. */
  #refillRate(owners: number): number {
    const state = this.#parts.metadata.current()?.metadata;
    return streamRateOf(state ?? {}) / owners;
  }

  /** The owners that can be asked, but for those that have refused; who refuses from now on is noted there. */
  #partners(
    { owners, namespace }: RepairGroup,
    refusals: Map<NodeId, KvError>,
    wait: (delayMs: number) => Promise<void>,
  ): ReadonlyMap<NodeId, RepairPartner> {
    const partners = new Map<NodeId, RepairPartner>();
    for (const nodeId of owners) {
      const partner = refusals.has(nodeId) ? undefined : this.partnerOf(nodeId, namespace);
      if (partner === undefined) continue;
      const noting = notingRefusals(partner, (refusal) => refusals.set(nodeId, refusal));
      partners.set(nodeId, this.pace.watch(nodeId, noting, wait));
    }
    return partners;
  }

  #away({ owners }: RepairGroup, present: readonly NodeId[]): string {
    const away = owners.filter((nodeId) => !present.includes(nodeId));
    return `${away.map((nodeId) => this.#parts.peers.nameOf(nodeId)).join(' ')} cannot be asked`;
  }

  isAlive(nodeId: NodeId): boolean {
    return nodeId === this.#parts.ownId || this.#parts.liveness.stateOf(nodeId) === 'up';
  }

  /** What was stamped up to then is complete once the owners are equal: no hint, no late write and no clock can bring more of it. */
  #floorMs({ namespace, runs }: RepairGroup, settings: ClusterSettings): number {
    const { hlc, floors } = this.#parts;
    // A floor is durable, and what is written below it is refused: one by a clock that is days ahead would stop all writes for as long.
    if (!hlc.isCompared()) return 0;
    // An owner whose clock is behind this one by the bound on skew has refused writes of that age since the repair began.
    const floorMs = hlc.ownMs() - forgottenAgeMs(settings) - settings.clockSkewMaxMs;
    const held = runs.flatMap((run) => floors.within(namespace, run));
    const lowest = held.reduce((least, { value }) => Math.min(least, value), Infinity);
    // Each rise is a synced write on every owner; where deletes are kept for minutes only, it is worth it more often.
    return floorMs - lowest >= Math.min(REPAIR_LIMITS.watermarkStepMs, settings.graceMs / 2)
      ? floorMs
      : 0;
  }

  /** Undefined for one that cannot be asked now. */
  partnerOf(nodeId: NodeId, namespace: number): RepairPartner | undefined {
    const { ownId, peers, replica } = this.#parts;
    const epoch = this.#parts.metadata.current()?.metadata.epoch ?? 0;
    if (nodeId === ownId) {
      const ask = (question: RepairQuestion): Promise<RepairReply> =>
        replica.answer({ epoch, namespace, question }, REPAIR_LIMITS.askMs);
      return { name: peers.nameOf(ownId), scans: 'here', ask };
    }
    if (!this.isAlive(nodeId)) return undefined;
    const link = peers.linkTo(nodeId);
    if (link === undefined) return undefined;
    const name = peers.nameOf(nodeId);
    const ask = async (question: RepairQuestion): Promise<RepairReply> => {
      try {
        return await link.repair({ epoch, namespace, question }, REPAIR_LIMITS.askMs);
      } catch (error) {
        if (!(error instanceof KvError) || error.code !== 'KV_UNREACHABLE') throw error;
        // A link knows an address; people know nodes by their names.
        throw new KvError(error.code, `${name} cannot be asked`, { cause: error });
      }
    };
    const knowsScans = (link.remote()?.wireMax ?? 0) >= 3;
    return { name, scans: knowsScans ? this.#distanceTo(nodeId) : undefined, ask };
  }

  #distanceTo(nodeId: NodeId): 'near' | 'far' {
    const members = this.#parts.metadata.current()?.metadata.members ?? [];
    const dcOf = (id: NodeId): string | undefined => members.find((one) => one.nodeId === id)?.dc;
    return dcOf(nodeId) === dcOf(this.#parts.ownId) ? 'near' : 'far';
  }
}
