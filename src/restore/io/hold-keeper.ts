import type { HoldRequest } from '../../core/backup/snapshot.js';
import {
  HOLD_RENEWAL_MS,
  listHolds,
  NODE_HOLD,
  removeHolds,
  renewHold,
  type RestoreHold,
} from '../../host/backup/restore-holds.js';
import type { ObjectStore } from '../../host/objects/object-store.js';
import { errorMessage } from '../../stdx/as-error.js';
import { assert } from '../../stdx/assert.js';

type Wanted = Omit<RestoreHold, 'untilMs'>;

/**
 * Keeps the hold of one run of a restore. A restore needs only the right to read its backup, so a
 * failure here is a warning.
 */
export class HoldKeeper {
  #held: { readonly root: ObjectStore; readonly hold: Wanted } | undefined;
  #warn: HoldRequest['onFailure'] = () => undefined;
  /** Whether an earlier run or another worker had made the hold. */
  #wasHeld: boolean | undefined;
  #timer: NodeJS.Timeout | undefined;
  #renewal: Promise<void> | undefined;

  async take(root: ObjectStore, hold: Wanted, warn: HoldRequest['onFailure']): Promise<void> {
    this.#held = { root, hold };
    this.#warn = warn;
    this.#timer ??= setInterval(
      () => void (this.#renewal = this.#renew()),
      HOLD_RENEWAL_MS,
    ).unref();
    await (this.#renewal = this.#renew());
  }

  /**
   * Stops renewing the hold. It is removed if the restore is `over`, and if this run has `failed`
   * for good and no earlier one left anything to resume.
   */
  async end(how: 'over' | 'failed' | 'resumable'): Promise<void> {
    clearInterval(this.#timer);
    await this.#renewal;
    if (this.#held === undefined || how === 'resumable') return;
    if (how === 'failed' && this.#wasHeld !== false) return;
    const { root, hold } = this.#held;
    const isOwn = ({ backup, restore, clusterId }: RestoreHold): boolean =>
      backup === hold.backup &&
      (restore === hold.restore ||
        (hold.epoch > 0 && restore === NODE_HOLD && clusterId === hold.clusterId));
    try {
      await removeHolds(root, (await listHolds(root)).filter(isOwn));
    } catch (error) {
      this.#warn(`retention may keep backup ${hold.backup} for a week: ${errorMessage(error)}`);
    }
  }

  async #renew(): Promise<void> {
    assert(this.#held !== undefined, 'a hold is taken before it is renewed');
    const { root, hold } = this.#held;
    try {
      const known = await listHolds(root);
      this.#wasHeld ??= known.some(({ restore }) => restore === hold.restore);
      await renewHold(root, hold, { known, nowMs: Date.now() });
    } catch (error) {
      this.#warn(
        `retention may delete backup ${hold.backup} during the restore; allow writing there, or raise the schedule's --keep: ${errorMessage(error)}`,
      );
    }
  }
}
