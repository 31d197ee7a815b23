import { unfinishedByNode } from '../../core/backup/restore-state.js';
import { KvError } from '../../core/errors.js';
import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClusterView } from '../../core/metadata/cluster-view.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { forgottenBy, isDeclaredDead } from '../../core/rebalance/forgotten.js';
import { streamRateOf } from '../../core/rebalance/plan-entries.js';
import { healingPlan } from '../../core/rebalance/topology-plan.js';
import { NO_CUT_OFFS } from '../../core/repair/cut-offs.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { RepairRequestBody, RepairReply } from '../../core/repair/repair-messages.js';
import { pause } from '../../env/pause.js';
import type { Random } from '../../env/random.js';
import type { PacerEnv } from '../../pacing/pacer.js';
import type { Pacer } from '../../pacing/pacer.js';
import type { HandoverScope, StateHandover } from '../serial/handover/state-handover.js';
import type { ContextParts } from '../services.js';
import { LinkWindow } from './link-window.js';
import { copyLogs, type CopiedSlots, type GainedGroup, type LogCopyParts } from './log-copy.js';
import { PurgeSchedule, type PurgeScheduleParts } from './purge-schedule.js';
import { RangeRepair, type BegunReply, type RangeRepairParts } from './range-repair.js';
import { NOTHING_DONE, sumOf, type RangeRepairResult } from './range-result.js';
import { isCurrent, type RepairGroup } from './repair-groups.js';
import { RepairPace } from './repair-pace.js';
import { notingRefusals, type RepairPartner } from './repair-partner.js';
import type { RepairReplica } from './repair-replica.js';
import { paceOfPlan, paceOfRepair, streamLimit, type PacedGroup } from './stream-pace.js';

export interface GroupRepairParts
  extends ContextParts<'ownId' | 'log' | 'metadata' | 'liveness' | 'peers'>, PacerEnv {
  readonly random: Pick<Random, 'nextU32'>;
  readonly replica: RepairReplica;
  readonly hlc: PurgeScheduleParts['hlc'];
  readonly store: PurgeScheduleParts['store'];
  /** Creates the additional steps for a serial namespace. */
  readonly handover?: ((scope: HandoverScope) => StateHandover) | undefined;
}

/** Options for repairing a group. */
export interface GroupRepairOptions {
  /** Aborts the repair between slots. */
  readonly signal: AbortSignal;
  /** The maximum rate. A plan's transfers share the stream limit instead. */
  readonly bytesPerSecond: number;
  /** How many repairs, this one included, now share that rate and the rate of a refill. */
  readonly sharedBy?: (() => number) | undefined;
  /** An operator expects the repair to purge all that it may, however little. */
  readonly isRequested?: boolean | undefined;
  /** The repair runs only to purge expired values, and reads no deletes. */
  readonly onlyExpired?: boolean | undefined;
  /** The last repair ended with a purge, so this one need not begin with one. */
  readonly isPurged?: boolean | undefined;
  /** The repair fails as soon as it finds a difference. */
  readonly expectsEqual?: boolean | undefined;
  /** Once it aborts, differing slots are repaired without waiting for writes in flight. */
  readonly hurry?: AbortSignal | undefined;
  /** Owners that are left out, as if they were down. */
  readonly without?: readonly NodeId[] | undefined;
  /** What `copyLogs` has achieved for a plan's transfer. */
  readonly copied?: CopiedSlots | undefined;
  /** Called at the start of each step. */
  readonly onStep?: ((step: string) => void) | undefined;
  /** Called with the running totals whenever the repair makes progress. */
  readonly onDone?: ((soFar: RangeRepairResult) => void) | undefined;
  /** Whether these partners are sufficient. If not, the repair does not start. */
  readonly isEnough?: ((partners: readonly NodeId[]) => boolean) | undefined;
  /** Called if a transfer goes on although these owners may have lost the last write of a key. */
  readonly onCorrupt?: ((names: string) => void) | undefined;
}

/**
 * The outcome of a group repair. `alone` means that only one of several owners is alive, or the
 * cluster has no data yet.
 */
export type GroupRepairEnd = ComparedGroup | 'alone';

/** The result of a repair among two or more owners, or on a sole owner. */
export interface ComparedGroup extends RangeRepairResult {
  /** Whether all owners took part. */
  readonly isWhole: boolean;
  /** Owners that are up but refused to take part, with their errors. */
  readonly refusals: ReadonlyMap<NodeId, KvError>;
}

/** Combines the results of two groups. */
export function bothOf(a: ComparedGroup, b: ComparedGroup): ComparedGroup {
  const refusals = new Map([...a.refusals, ...b.refusals]);
  return { ...sumOf(a, b), isWhole: a.isWhole && b.isWhole, refusals };
}

/**
 * State shared by the attempts of one repair. Each retry excludes the owners that refused earlier.
 */
interface Tries {
  readonly refusals: Map<NodeId, KvError>;
  /**
   * Totals per attempt, kept separate because an earlier attempt may still have a request in
   * flight.
   */
  readonly done: RangeRepairResult[];
}

/** The partners of an attempt, and their first replies in the same order. */
interface BegunAttempt {
  readonly view: ClusterView;
  readonly queried: readonly NodeId[];
  readonly begun: readonly BegunReply[];
}

/** Repairs groups of ranges among their live owners. The driving node need not be an owner. */
export class GroupRepairs {
  readonly #parts: GroupRepairParts;
  readonly pace: RepairPace;
  readonly purges: PurgeSchedule;
  readonly #planLimit: Pacer;
  /** One for each other data centre, and one for each node in this one. */
  readonly #windows = new Map<string, LinkWindow>();

  constructor(parts: GroupRepairParts) {
    this.#parts = parts;
    const { metadata } = parts;
    this.pace = new RepairPace(parts.clock);
    this.purges = new PurgeSchedule(parts);
    this.#planLimit = streamLimit(parts, () => streamRateOf(metadata.current()?.metadata ?? {}));
  }

  /**
   * Repairs one group. Owners that refuse are excluded like down ones, unless too few would remain.
   * @throws KvError if no owner is alive, a partner is unreachable or disagrees on ownership, or
   * the repair is aborted
   */
  async run(group: RepairGroup, options: GroupRepairOptions): Promise<GroupRepairEnd> {
    const tries: Tries = { refusals: new Map(), done: [] };
    for (;;) {
      const known = tries.refusals.size;
      try {
        return await this.#attempt(group, options, tries);
      } catch (error) {
        // The loop terminates because each retry excludes another owner.
        if (!(error instanceof KvError) || tries.refusals.size === known) throw error;
      }
    }
  }

  async #attempt(
    group: RepairGroup,
    options: GroupRepairOptions,
    tries: Tries,
  ): Promise<GroupRepairEnd> {
    const { metadata, clock } = this.#parts;
    const { signal, onStep, onDone } = options;
    const view = metadata.current();
    if (view === undefined || !view.metadata.opened) return 'alone';
    // Requests carry the current epoch, so replicas could not detect that a stale group omits an
    // owner.
    if (!isCurrent(view, group))
      throw new KvError('KV_EPOCH_CHANGED', 'the owners have changed; plan the repair again');
    const { checkpoint, wait } = this.#waitsOf(signal);
    const owners = group.owners.filter((nodeId) => options.without?.includes(nodeId) !== true);
    const found = this.#findPartners({ ...group, owners }, tries.refusals, { wait, checkpoint });
    const queried = [...found.keys()];
    const partners = [...found.values()];
    const isEnough = options.isEnough?.(queried) !== false;
    // A sole owner is trivially in sync, and still needs repairs to purge old tombstones.
    const isAlone = partners.length < Math.min(2, group.owners.length);
    const [refusal] = tries.refusals.values();
    if (refusal !== undefined && (isAlone || !isEnough)) throw refusal;
    if (!isEnough)
      throw new KvError(
        'KV_UNAVAILABLE',
        `too few owners are up: ${this.#describeAbsent(group, queried)}`,
      );
    if (partners.length === 0) throw new KvError('KV_UNAVAILABLE', 'no owner is alive');
    if (isAlone) return 'alone';
    const isWhole = partners.length === group.owners.length;
    const { runs, isMoving = false } = group;
    const gainers = queried.flatMap((id, partnerIndex) =>
      group.gainers?.includes(id) ? [partnerIndex] : [],
    );
    const { deletedMs: watermarkMs, expiredMs } = isWhole
      ? this.purges.planOf(group, options)
      : NO_CUT_OFFS;
    const isFar = partners.some(({ distance }) => distance === 'far');
    const tryIndex = tries.done.push(NOTHING_DONE) - 1;
    const paces = this.#paceOf(group, options, { nodeIds: queried, isFar, signal, checkpoint });
    const steps = { partners: queried, isPurge: watermarkMs > 0, pace: paces.bulkPace };
    const merges = holdsSets(view, group);
    const isRestoring = unfinishedByNode(view.metadata) !== undefined;
    const { expectsEqual, hurry, onlyExpired, isPurged } = options;
    const filled = options.copied?.filledOf(group);
    const known = { expectsEqual, hurry, expiredMs, onlyExpired, isPurged, filled };
    const repair = new RangeRepair(
      { runs, partners, isWhole, watermarkMs, isMoving, gainers, merges, isRestoring, ...known },
      {
        nowMs: () => clock.monotonicMs(),
        random: this.#parts.random,
        checkpoint,
        onStep,
        onDone: (soFar) => {
          tries.done[tryIndex] = soFar;
          onDone?.(tries.done.reduce(sumOf));
        },
        pause: wait,
        requireEnough: (begun) => this.#requireIntact(group, { view, queried, begun }, options),
        skipCorrupt: group.gainers && this.#buildSkipCorrupt(group, { view, queried }, options),
        handover: this.#handoverOf(group, { ...steps, checkpoint, pause: wait }),
        ...paces,
      },
    );
    await repair.run();
    return { ...tries.done.reduce(sumOf), isWhole, refusals: tries.refusals };
  }

  /**
   * Copies a plan's groups from those sources that prefer to read their log in order.
   * @throws KvError if the copy should be resumed before the groups are repaired
   */
  async copyLogs<Group extends GainedGroup>(
    groups: readonly Group[],
    {
      signal,
      ...options
    }: Pick<LogCopyParts<Group>, 'copied' | 'onSent'> & { signal: AbortSignal },
  ): Promise<void> {
    const { clock, background, ownId, log } = this.#parts;
    const waits = this.#waitsOf(signal);
    const paced = { clock, background, pace: this.pace, signal, checkpoint: waits.checkpoint };
    const stored = this.#windowOf(ownId);
    const parts: Omit<LogCopyParts<Group>, keyof typeof options> = {
      clock,
      background,
      ownId,
      log,
      partnerOf: (nodeId, namespace) =>
        this.#findPartners({ owners: [nodeId], namespace }, new Map(), waits).get(nodeId),
      paceOf: (nodeIds, isFar) => {
        const paces = paceOfPlan({ nodeIds, isFar, ...paced }, this.#planLimit, stored);
        return { ...paces, pace: paces.bulkPace };
      },
    };
    await copyLogs({ ...parts, ...options }, groups);
    waits.checkpoint();
  }

  /** Both throw once the signal has aborted. */
  #waitsOf(signal: AbortSignal) {
    const checkpoint = (): void => {
      if (signal.aborted) throw new KvError('KV_NOT_READY', 'the repair was stopped');
    };
    const wait = async (delayMs: number, hurry?: AbortSignal): Promise<void> => {
      await pause(this.#parts.clock, delayMs, signal, hurry);
      checkpoint();
    };
    return { checkpoint, wait };
  }

  /** Outside a plan, the operator's limit on streams applies only to bulk copies. */
  #paceOf(
    group: RepairGroup,
    { bytesPerSecond, sharedBy = () => 1 }: GroupRepairOptions,
    attempt: Omit<PacedGroup, 'clock' | 'pace'>,
  ) {
    const { clock, background, ownId } = this.#parts;
    const paced = { clock, background, pace: this.pace, ...attempt };
    const queuedAt = (at: number): number => this.#windowOf(attempt.nodeIds[at]!).requests;
    if (group.gainers)
      return { queuedAt, ...paceOfPlan(paced, this.#planLimit, this.#windowOf(ownId)) };
    const bulkRate = () => (group.isMoving ? bytesPerSecond : this.#refillRate(group.owners));
    const single = streamLimit(paced, () => bytesPerSecond / sharedBy());
    const bulk = streamLimit(paced, () => bulkRate() / sharedBy());
    return paceOfRepair({ ...paced, nodeIds: group.owners }, single, bulk);
  }

  /**
   * Refuses a transfer whose partners are too few once those that lost data are left out.
   *
   * An old owner that lost data cannot stand in for an absent one, which may hold the only copy of
   * an acknowledged write. Declaring that owner dead gives such writes up. The decisions of a
   * serial namespace need `--forget`, because a cancellation could otherwise bring them back.
   * @throws KvError KV_NOT_READY
   */
  #requireIntact(
    group: RepairGroup,
    { view, queried, begun }: BegunAttempt,
    { isEnough }: GroupRepairOptions,
  ): void {
    const absent = group.owners.filter((nodeId) => !queried.includes(nodeId));
    if (absent.every((nodeId) => memberOf(view.metadata, nodeId)?.isForgotten === true)) return;
    const areDead = absent.every((nodeId) => isDeclaredDead(view.metadata, nodeId));
    const isSerial = modeOf(view, group) === 'serial';
    const counts = ({ hasLost, droppedFrame = false }: BegunReply): boolean =>
      !hasLost || (areDead && (droppedFrame || !isSerial));
    const intact = queried.filter(
      (nodeId, at) => counts(begun[at]!) || group.gainers?.includes(nodeId) === true,
    );
    if (isEnough?.(intact) !== false) return;
    // A plain removal is refused for a node that healing is already removing.
    const isHealed = (nodeId: NodeId): boolean =>
      healingPlan(view.metadata) !== undefined &&
      memberOf(view.metadata, nodeId)?.state === 'leaving';
    const otherwise = areDead || absent.every(isHealed) ? 'remove it with --forget' : 'remove it';
    throw new KvError(
      'KV_NOT_READY',
      `an owner lost data while another is down (${this.#describeAbsent(group, queried)}): bring that one back, or ${otherwise}`,
    );
  }

  /**
   * A transfer need not wait for a corrupt record if the intact partners see every acknowledged
   * write, or if no owner is left to wait for. The record stays, so a cancellation loses nothing,
   * and the next owners heal it after the plan.
   */
  #buildSkipCorrupt(
    group: RepairGroup,
    { view, queried }: Omit<BegunAttempt, 'begun'>,
    { isEnough, onCorrupt }: GroupRepairOptions,
  ): RangeRepairParts['skipCorrupt'] {
    return (holders, lost) => {
      const intact = queried.filter((_, i) => !holders.includes(i) && !lost.includes(i));
      if (isEnough?.(intact) === true) return;
      const names = holders
        .map((partnerIndex) => this.#parts.peers.nameOf(queried[partnerIndex]!))
        .join(' ');
      const { metadata } = view;
      const isGivenUp = (nodeId: NodeId): boolean =>
        modeOf(view, group) === 'serial'
          ? forgottenBy(metadata, metadata.plan?.changes).has(nodeId)
          : isDeclaredDead(metadata, nodeId);
      const settled = group.owners.filter((id) => queried.includes(id) || isGivenUp(id));
      if (settled.length < group.owners.length)
        throw new KvError(
          'KV_CORRUPT',
          `a record is corrupt on ${names} while another owner is down (${this.#describeAbsent(group, settled)}): bring that one back, or remove it with --forget, which may undo the key's last write`,
        );
      onCorrupt?.(names);
    };
  }

  #handoverOf(
    { namespace, runs, owners, gainers }: RepairGroup,
    steps: Omit<HandoverScope, 'epoch' | 'namespace' | 'runs' | 'isWhole' | 'isTransfer'>,
  ): StateHandover | undefined {
    const state = this.#parts.metadata.current()?.metadata;
    if (state?.namespaces.find(({ id }) => id === namespace)?.mode !== 'serial') return undefined;
    const isWhole = steps.partners.length === owners.length;
    // Only the repairs of a plan list their gainers.
    const isTransfer = gainers !== undefined;
    return this.#parts.handover?.({
      epoch: state.epoch,
      namespace,
      runs,
      isWhole,
      isTransfer,
      ...steps,
    });
  }

  /**
   * Refills a node after data loss at the stream limit. The rate is divided among the owners,
   * because each may drive some ranges.
   */
  #refillRate(owners: readonly NodeId[]): number {
    return streamRateOf(this.#parts.metadata.current()?.metadata ?? {}) / owners.length;
  }

  /** Returns the reachable owners that have not refused. Later refusals are added to `refusals`. */
  #findPartners(
    { owners, namespace }: Pick<RepairGroup, 'owners' | 'namespace'>,
    refusals: Map<NodeId, KvError>,
    { wait, checkpoint }: { wait: (delayMs: number) => Promise<void>; checkpoint: () => void },
  ): ReadonlyMap<NodeId, RepairPartner> {
    const partners = new Map<NodeId, RepairPartner>();
    for (const nodeId of owners) {
      const partner = refusals.has(nodeId) ? undefined : this.partnerOf(nodeId, namespace);
      if (partner === undefined) continue;
      const limited = this.#withWindow(nodeId, partner, checkpoint);
      const noting = notingRefusals(limited, (refusal) => refusals.set(nodeId, refusal));
      partners.set(nodeId, this.pace.watch(nodeId, noting, wait));
    }
    return partners;
  }

  #withWindow(nodeId: NodeId, partner: RepairPartner, checkpoint: () => void): RepairPartner {
    const { ownId, liveness } = this.#parts;
    const limited = this.#windowOf(nodeId).limit(partner, () => {
      checkpoint();
      // Otherwise each waiting request would hold up the others until its own timeout.
      if (nodeId !== ownId && liveness.stateOf(nodeId) === 'down')
        throw new KvError('KV_UNREACHABLE', `${partner.name} is unreachable`);
    });
    if (nodeId !== ownId) return limited;
    // Local reads cross no link, and the source's own limit bounds them.
    return { ...partner, call: (body) => (body.kind === 'apply' ? limited : partner).call(body) };
  }

  #windowOf(nodeId: NodeId): LinkWindow {
    const { ownId, clock } = this.#parts;
    const isNear = nodeId === ownId || this.#dcOf(nodeId) === this.#dcOf(ownId);
    const maxBytes = isNear ? REPAIR_LIMITS.window.nearBytes : Infinity;
    const link = isNear ? nodeId : `dc ${this.#dcOf(nodeId) ?? ''}`;
    return this.#windows.getOrInsertComputed(link, () => new LinkWindow(clock, maxBytes));
  }

  #describeAbsent({ owners }: RepairGroup, present: readonly NodeId[]): string {
    const away = owners.filter((nodeId) => !present.includes(nodeId));
    return `cannot reach ${away.map((nodeId) => this.#parts.peers.nameOf(nodeId)).join(' ')}`;
  }

  isAlive(nodeId: NodeId): boolean {
    return nodeId === this.#parts.ownId || this.#parts.liveness.stateOf(nodeId) === 'up';
  }

  /** Returns a repair partner for a node, or undefined if it is unreachable. */
  partnerOf(nodeId: NodeId, namespace: number): RepairPartner | undefined {
    const { ownId, peers, replica } = this.#parts;
    const epoch = this.#parts.metadata.current()?.metadata.epoch ?? 0;
    if (nodeId === ownId) {
      const send = (body: RepairRequestBody): Promise<RepairReply> =>
        replica.handle({ epoch, namespace, body }, REPAIR_LIMITS.requestMs);
      return { name: peers.nameOf(ownId), distance: 'here', call: send };
    }
    if (!this.isAlive(nodeId)) return undefined;
    const link = peers.linkTo(nodeId);
    if (link === undefined) return undefined;
    const name = peers.nameOf(nodeId);
    const call: RepairPartner['call'] = async (body, timeoutMs = REPAIR_LIMITS.requestMs) => {
      try {
        return await link.repair({ epoch, namespace, body }, timeoutMs);
      } catch (error) {
        if (!(error instanceof KvError) || error.code !== 'KV_UNREACHABLE') throw error;
        // The link's error gives an address, but operators know nodes by name.
        throw new KvError(error.code, `${name} is unreachable`, { cause: error });
      }
    };
    const dc = this.#dcOf(nodeId);
    const distance = dc === this.#dcOf(ownId) ? 'near' : 'far';
    const remote = distance === 'far' && dc !== undefined ? { nodeId, dc } : undefined;
    return { name, distance, remote, call };
  }

  #dcOf(nodeId: NodeId): string | undefined {
    const state = this.#parts.metadata.current()?.metadata;
    return state && memberOf(state, nodeId)?.dc;
  }
}

function holdsSets(view: ClusterView, group: RepairGroup): boolean {
  return modeOf(view, group) === 'siblings';
}

function modeOf({ metadata }: ClusterView, { namespace }: RepairGroup): string | undefined {
  return metadata.namespaces.find(({ id }) => id === namespace)?.mode;
}
