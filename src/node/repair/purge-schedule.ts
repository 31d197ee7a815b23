import type { ClusterMetadata, Namespace } from '../../core/metadata/cluster-metadata.js';
import {
  graceOf,
  highestCutOffs,
  NO_CUT_OFFS,
  purgeAges,
  type CutOffs,
} from '../../core/repair/cut-offs.js';
import { GRACE_CHANGE_MS } from '../../core/repair/forgotten-age.js';
import { purgePolicyOf } from '../../core/repair/purge-policy.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { HlcService } from '../../core/version/hlc.js';
import type { TombstoneKind } from '../../store/api/format.js';
import type { ContextParts } from '../services.js';
import { runsWithTombstones } from './purge-run.js';
import type { RepairGroup } from './repair-groups.js';
import type { RepairStore } from './repair-store.js';

export interface PurgeScheduleParts extends ContextParts<'clock' | 'metadata'> {
  readonly hlc: Pick<HlcService, 'versionMs' | 'ownMs' | 'isCompared'>;
  readonly store: Pick<RepairStore, 'scan' | 'watermarks'>;
}

/** What a repair is to purge: all that may go, only expired values, or what is worth a rise. */
export interface PurgeWish {
  readonly isRequested?: boolean | undefined;
  readonly onlyExpired?: boolean | undefined;
}

/** Decides how far a repair raises a group's cut-offs, and when that is worth a repair of its own. */
export class PurgeSchedule {
  readonly #parts: PurgeScheduleParts;

  constructor(parts: PurgeScheduleParts) {
    this.#parts = parts;
  }

  /** Returns the cut-offs for a repair among all owners, or zeros. An operator expects all that may go, however little. */
  planOf(group: RepairGroup, { isRequested = false, onlyExpired = false }: PurgeWish): CutOffs {
    const state = this.#stateOf(group);
    if (state === undefined) return NO_CUT_OFFS;
    const { next, lowest, settings, namespace } = state;
    if (onlyExpired) {
      // An owner that has no delete cut-off yet gets the driver's.
      const deletedMs = Math.min(next.deletedMs, lowest.deletedMs);
      return { deletedMs, expiredMs: next.expiredMs };
    }
    // Each rise costs a synced write on every owner. A short grace period needs smaller steps.
    const halfGraceMs = graceOf(settings, namespace) / 2;
    const stepMs = isRequested ? 1 : Math.min(REPAIR_LIMITS.watermarkStepMs, halfGraceMs);
    const riseMs = Math.max(next.deletedMs - lowest.deletedMs, next.expiredMs - lowest.expiredMs);
    return riseMs >= stepMs ? next : NO_CUT_OFFS;
  }

  /**
   * Returns the repair that a group needs if a cut-off can rise by a step, and it has tombstones of
   * that kind. A purge reads those that it keeps too, so a step is at least a tenth of their age.
   * @throws KvError if the index cannot be read
   */
  async dueOf(group: RepairGroup): Promise<PurgeWish | undefined> {
    const state = this.#stateOf(group);
    if (state === undefined || this.checkEveryMs() === undefined) return undefined;
    const { next, lowest, settings, namespace } = state;
    const ages = purgeAges(settings, namespace);
    const canStep = (kind: keyof CutOffs): boolean => {
      const stepMs = Math.max(settings.hintWindowMs / 2, (ages[kind] ?? Infinity) / 10);
      return next[kind] - lowest[kind] >= Math.min(stepMs, REPAIR_LIMITS.cycleMs);
    };
    const hasExpired = (): Promise<boolean> => this.#hasEntries('expired', group);
    if (canStep('deletedMs')) {
      const hasAny = (await this.#hasEntries('deleted', group)) || (await hasExpired());
      return hasAny ? { isRequested: true } : undefined;
    }
    return canStep('expiredMs') && (await hasExpired()) ? { onlyExpired: true } : undefined;
  }

  /** How often the cycle asks `dueOf` about a group. Undefined without the early purge. */
  checkEveryMs(): number | undefined {
    const settings = this.#parts.metadata.current()?.metadata.settings;
    return settings && purgePolicyOf(settings).checkEveryMs;
  }

  /** Whether a setting has been shortened so recently that no repair purges by it yet. */
  awaitsShorterGrace(): boolean {
    const settings = this.#parts.metadata.current()?.metadata.settings;
    if (settings?.graceChange === undefined || !this.#parts.hlc.isCompared()) return false;
    const { forgottenAgeMs } = purgePolicyOf(settings);
    return forgottenAgeMs <= settings.graceChange.formerAgeMs && this.#isNew(settings);
  }

  /** Returns the group's lowest cut-offs and their next values, unless they must not rise now. */
  #stateOf({ namespace: id, runs, isMoving }: RepairGroup) {
    const { metadata, hlc, store } = this.#parts;
    const state = metadata.current()?.metadata;
    const namespace = state?.namespaces.find((one) => one.id === id);
    if (state === undefined || namespace === undefined || isMoving === true) return undefined;
    // The gainers of an interrupted plan keep their records but miss deletes, like a down owner.
    if (state.plan?.origin !== undefined) return undefined;
    // Cut-offs are durable and reject older writes, so a clock that is days ahead would block
    // writes for days.
    if (!hlc.isCompared() || this.#isNew(state.settings)) return undefined;
    const held = runs.flatMap((run) => store.watermarks.cutOffsWithin(id, run));
    const lowest = {
      deletedMs: Math.min(...held.map(({ deletedMs }) => deletedMs)),
      expiredMs: Math.min(...held.map(({ expiredMs }) => expiredMs)),
    };
    const { settings } = state;
    return { settings, namespace, lowest, next: this.#nextOf(settings, namespace) };
  }

  /**
   * Subtracts the skew limit, so that even an owner with a slow clock has rejected writes this old
   * since the repair started.
   */
  #nextOf(settings: ClusterMetadata['settings'], namespace: Namespace): CutOffs {
    const { hlc, clock } = this.#parts;
    return highestCutOffs(settings, namespace, {
      versionMs: hlc.versionMs() - settings.clockSkewMaxMs,
      wallMs: Math.min(hlc.ownMs(), clock.wallMs()) - settings.clockSkewMaxMs,
    });
  }

  /** A write that the former settings admitted may still be on its way to the disk. */
  #isNew({ graceChange }: ClusterMetadata['settings']): boolean {
    if (graceChange === undefined) return false;
    return this.#parts.hlc.versionMs() < graceChange.atMs + GRACE_CHANGE_MS;
  }

  async #hasEntries(kind: TombstoneKind, { namespace, runs }: RepairGroup): Promise<boolean> {
    const found = runsWithTombstones(this.#parts.store, { namespace, kind }, runs);
    return (await found.next()).done !== true;
  }
}
