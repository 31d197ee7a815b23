import { KvError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { forgottenAgeAt, graceAgeAt } from '../../../core/repair/forgotten-age.js';
import type { SlotRun } from '../../../core/repair/slot-map.js';
import { SLOT_COUNT, slotOf, type Token } from '../../../core/ring/token.js';
import { ballotAt } from '../../../core/serial/paxos-rules.js';
import type { ClusterSettings } from '../../../core/settings.js';
import { unconfirmedClock } from '../../../core/version/hlc.js';
import type { Version } from '../../../core/version/version.js';
import { formatDuration } from '../../../stdx/duration.js';
import type { DurableHlc, Store } from '../../../store/api/access.js';

export interface BallotGateParts {
  readonly hlc: DurableHlc;
  readonly store: Pick<Store, 'ceilingMs' | 'lossMs' | 'droppedFrames'>;
  readonly settings: () => ClusterSettings;
}

/** Neighbouring slots share a fence. One that covers too much only costs a rejected ballot. */
const SLOTS_PER_FENCE = 256;

/**
 * Bounds the ballots that a replica takes in any partition, so that promises need no disk write.
 * Every promise is below the clock's durable ceiling, and a restart rejects everything below it.
 */
export class BallotGate {
  readonly #parts: BallotGateParts;
  readonly #fencesMs = new Float64Array(SLOT_COUNT / SLOTS_PER_FENCE);
  readonly #cutsMs = new Map<number, number>();
  #lostBelowMs: number | undefined;

  constructor(parts: BallotGateParts) {
    this.#parts = parts;
    this.#fencesMs.fill(parts.store.ceilingMs());
  }

  /**
   * Returns the lowest ballot that this replica takes for a token. A lower one may conflict with a
   * forgotten promise, or fall below a purge watermark.
   */
  lowest({ namespace, token }: { readonly namespace: number; readonly token: Token }): Version {
    const { hlc, settings } = this.#parts;
    const nowMs = hlc.versionMs();
    // No watermark rises while an owner's clock is not compared, and its ballots may lag.
    const ageAt = hlc.isCompared() ? forgottenAgeAt : graceAgeAt;
    const purgeableMs = Math.floor(nowMs - ageAt(settings(), nowMs)) + 1;
    const cutMs = this.#cutsMs.get(namespace) ?? 0;
    return ballotAt(Math.max(this.#fencesMs[fenceOf(slotOf(token))]!, cutMs, purgeableMs));
  }

  /**
   * Merges a ballot into the clock, and checks that the clock's durable ceiling covers it.
   * Otherwise a restart could forget the promise and take a lower ballot.
   * @throws KvError KV_CLOCK_SKEW if the ballot is too far ahead, KV_NOT_READY
   */
  admit(ballot: Version): void {
    const { hlc } = this.#parts;
    if (ballot.ms >= this.#boundMs())
      throw new KvError(
        'KV_CLOCK_SKEW',
        `the ballot is ${formatDuration(ballot.ms - hlc.versionMs())} ahead of this node's clock`,
      );
    hlc.observe(ballot);
    if (!hlc.isReserved(ballot))
      throw new KvError('KV_NOT_READY', 'this node is still saving its clock to disk; retry');
  }

  /** Rejects ballots below `ms` in these slots from now on, even after a restart. @throws KvError */
  fence(runs: readonly SlotRun[], ms: number): void {
    this.admit(ballotAt(ms));
    for (const { from, to } of runs)
      for (let at = fenceOf(from); at <= fenceOf(to - 1); at++)
        this.#fencesMs[at] = Math.max(this.#fencesMs[at]!, ms);
  }

  /** Like `fence`, for whole namespaces. @throws KvError */
  fenceNamespaces(ids: readonly number[], ms: number): void {
    this.admit(ballotAt(ms));
    for (const id of ids) this.#cutsMs.set(id, Math.max(this.#cutsMs.get(id) ?? 0, ms));
  }

  /**
   * Returns a bound on the ballots that were lost with this node's data, or 0 without a loss. The
   * ceiling may be lost too, so the bound is the highest ballot that the clock allows.
   * @throws KvError KV_NOT_READY until the clock has been compared
   */
  lostBelowMs(): number {
    const { store } = this.#parts;
    if ((store.lossMs() ?? store.droppedFrames.atMs) === undefined) return 0;
    return (this.#lostBelowMs ??= this.#boundMs());
  }

  #boundMs(): number {
    const { hlc, settings } = this.#parts;
    if (!hlc.isCompared() && !hlc.isCounting()) throw unconfirmedClock('cannot vote');
    return Math.ceil(hlc.versionMs() + settings().clockSkewMaxMs + LIMITS.hlcReserveMs);
  }
}

function fenceOf(slot: number): number {
  return Math.floor(slot / SLOTS_PER_FENCE);
}
