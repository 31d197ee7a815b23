import { MARK_PREFIX } from '../../core/feed/mirror-marks.js';
import { compareStamps, type Stamp } from '../../core/version/version.js';
import type { CursorFile } from './cursor-file.js';
import { prefixText, type MirrorPair } from './loop-guard.js';
import { NO_STAMP } from './mirror-side.js';
import { isEmpty } from './verify.js';

/** No mark reaches this version, so the doubt outlasts the run. */
const IN_DOUBT: Stamp = { ms: 2 ** 48, logical: 0 };
const CHECK_EVERY_MS = 4_000;
/** Tombstones are purged, so an idle mirror renews its mark too. */
const RENEW_EVERY_MS = 60_000;
/** Below a quorum, a read may reach a replica before the write does. */
const REPLICATION_MS = 1_000;

/**
 * Notices a target that has gone back in time under the same ids. A mirror marks the target after
 * each page, and saves the mark's version with the cursor. If the target has an older mark or none,
 * it has lost writes or purged the mark, and only a comparison can tell which.
 */
export class Receipt {
  readonly #pair: MirrorPair;
  readonly #file: Pick<CursorFile, 'receipt'>;
  readonly #mark: string;
  #checkedMs = -Infinity;
  #renewedMs = -Infinity;

  constructor(pair: MirrorPair, file: Pick<CursorFile, 'receipt'>) {
    const { source, worker: { index, count } = { index: 1, count: 1 } } = pair;
    this.#pair = pair;
    this.#file = file;
    this.#mark = `${MARK_PREFIX}stored ${source.id} ${index}/${count}:${prefixText(pair)}`;
  }

  get isInDoubt(): boolean {
    return this.#file.receipt?.ms === IN_DOUBT.ms;
  }

  /** Call it before a mirror continues from a cursor. @throws KvError */
  async resume(): Promise<void> {
    const { target } = this.#pair;
    if (this.#file.receipt !== undefined) await this.#check();
    // Before release 0.7.0 a cursor file had no receipt. A default TTL may have emptied its target.
    else if (target.view.defaultTtlMs === undefined && (await isEmpty(this.#pair)))
      this.#file.receipt = IN_DOUBT;
  }

  /** Call it after each page. Returns false if it has just begun to doubt the target. @throws KvError */
  async keep(hasWritten: boolean): Promise<boolean> {
    if (this.isInDoubt) return true;
    const { target } = this.#pair;
    const nowMs = target.options.clock.monotonicMs();
    if (hasWritten || nowMs - this.#renewedMs >= RENEW_EVERY_MS) {
      this.#renewedMs = nowMs;
      // The target may be rolled back during an outage, so each attempt checks the old mark.
      const version = await target.mark(this.#mark, () => this.#check());
      if (this.#file.receipt !== IN_DOUBT) this.#file.receipt = version;
    } else if (nowMs - this.#checkedMs >= CHECK_EVERY_MS) await this.#check();
    return this.#file.receipt !== IN_DOUBT;
  }

  /** Call it once a comparison has found nothing lost. @throws KvError */
  async settle(): Promise<void> {
    if (this.isInDoubt) this.#file.receipt = await this.#pair.target.mark(this.#mark);
  }

  async #check(): Promise<void> {
    const { target } = this.#pair;
    const { receipt = NO_STAMP } = this.#file;
    this.#checkedMs = target.options.clock.monotonicMs();
    if (receipt === NO_STAMP || this.isInDoubt) return;
    const isBehind = async (): Promise<boolean> =>
      compareStamps(await target.markOf(this.#mark, target.ownLevel), receipt) < 0;
    if (!(await isBehind())) return;
    await target.pause(REPLICATION_MS);
    if (await isBehind()) this.#file.receipt = IN_DOUBT;
  }
}
