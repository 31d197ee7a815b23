import type { ScanEntry } from '../../client/scan-entry.js';
import { expected } from '../../core/errors.js';
import { PARTIAL_MARK } from '../../core/feed/mirror-marks.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { prefixText, type MirrorPair } from './loop-guard.js';
import { READS_AT_ONCE, type MirrorSide } from './mirror-side.js';

/** A node raises an alert for a mark that is not renewed. */
const RENEW_MS = 2_000;

/**
 * Says in the target that a copy is not at one moment of its serial source. Unlike the other marks it
 * is a live key, so no purge removes it, and a backup has it. Its name ends with the mirror's prefix
 * and share. A worker that has caught up stores its cursor as the value.
 */
export class PartialMark {
  readonly #pair: MirrorPair;
  readonly #start: string;
  #setMs = -Infinity;
  #setting: Promise<unknown> = Promise.resolve();

  constructor(pair: MirrorPair) {
    this.#pair = pair;
    this.#start = `${PARTIAL_MARK}${prefixText(pair)}`;
  }

  /** Call it before each write that leaves the copy between two moments. @throws KvError */
  async set(): Promise<void> {
    const nowMs = this.#pair.target.options.clock.monotonicMs();
    if (nowMs - this.#setMs >= RENEW_MS) [this.#setMs, this.#setting] = [nowMs, this.#store('')];
    await this.#setting;
  }

  /** Removes the marks of all keys that this mirror covers, including those of other mirrors. @throws KvError */
  async clear(): Promise<void> {
    const { target, worker } = this.#pair;
    const names = new Set((await this.#covered()).map((one) => one.keyText()));
    // Below a quorum, a scan may miss the mark that was just set.
    if (this.#setMs !== -Infinity) names.add(this.#nameOf(worker));
    this.#setMs = -Infinity;
    await eachAtOnce(names, READS_AT_ONCE, async (name) => {
      await target.mark(name);
    });
  }

  /**
   * Ends the run of a worker. The shares are at one moment if the source has no change after any
   * worker's cursor. @throws KvError
   */
  async leave(cursor = ''): Promise<void> {
    const { target, worker, warn } = this.#pair;
    if ((await this.#covered()).length === 0) return;
    await this.#store(cursor);
    const message = `${target.title} stays marked as a partial copy until every worker has caught up, without --follow, after the source's last write`;
    if (await this.#haveAllRested(worker?.count ?? 1)) await this.clear();
    else warn({ code: 'KV_COPY_PARTIAL', message });
  }

  async #haveAllRested(count: number): Promise<boolean> {
    const cursors = new Map((await this.#covered()).map((one) => [one.keyText(), one.text()]));
    const shares = Array.from({ length: count }, (_, at) => ({ index: at + 1, count }));
    if (shares.some((worker) => !cursors.get(this.#nameOf(worker)))) return false;
    for (const worker of shares) {
      const left = cursors.get(this.#nameOf(worker));
      // The cursor may be of another source, or too old.
      if ((await isUnchangedSince({ ...this.#pair, worker }, left).catch(expected)) !== true)
        return false;
    }
    return (await partialMarks(this.#pair.source, this.#pair)).length === 0;
  }

  async #covered(): Promise<readonly ScanEntry[]> {
    const marks = await partialMarks(this.#pair.target);
    return marks.filter((one) => one.keyText().startsWith(this.#start));
  }

  async #store(value: string): Promise<void> {
    const { source, target, worker } = this.#pair;
    // The scans of an earlier release would show the mark.
    if (source.view.mode !== 'serial' || !target.hasSnapshots) return;
    const values = [{ value: utf8Encode(value) }];
    await target.store({ key: utf8Encode(this.#nameOf(worker)), values, isLasting: true });
  }

  #nameOf({ index, count }: MirrorPair['worker'] = { index: 1, count: 1 }): string {
    return `${this.#start} ${index}/${count}`;
  }
}

/** Whether several workers share the copy. */
export function isShared({ worker }: MirrorPair): boolean {
  return worker !== undefined && worker.count > 1;
}

/** Lists a namespace's partial marks, or those that concern the keys of a mirror. @throws KvError */
export async function partialMarks(
  side: MirrorSide,
  pair?: MirrorPair,
): Promise<readonly ScanEntry[]> {
  const own = pair ? prefixText(pair) : '';
  // A feed goes on without one replica, whatever the default level.
  const level = side.ownLevel === 'all' ? 'quorum' : side.ownLevel;
  const marks = await side.ask(() => Array.fromAsync(side.scan({ prefix: PARTIAL_MARK, level })));
  return marks.filter((one) => {
    const [prefix = ''] = one.keyText().slice(PARTIAL_MARK.length).split(' ');
    return prefix.startsWith(own) || own.startsWith(prefix);
  });
}

/** Whether none of a mirror's keys has changed in the source since a cursor. @throws KvError */
export async function isUnchangedSince(
  { source, prefix, worker }: MirrorPair,
  cursor: string | undefined,
): Promise<boolean> {
  const { client, namespace, signal } = source.options;
  const feed = client.changes({ namespace, prefix, worker, signal, cursor, follow: false });
  return (await feed[Symbol.asyncIterator]().next()).done === true;
}
