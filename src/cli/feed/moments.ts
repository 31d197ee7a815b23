import { isOutage, type Change, type ChangesOptions, type ChangesPage } from '../../client/feed.js';
import type { Snapshot } from '../../client/snapshot.js';
import { expected, KvError } from '../../core/errors.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { byteText } from '../../stdx/byte-text.js';
import { copyBytes } from '../../stdx/bytes.js';
import type { MirrorPair } from './loop-guard.js';
import { NO_STAMP, READS_AT_ONCE, type KeyCopy } from './mirror-side.js';
import { isUnchangedSince, partialMarks } from './partial-mark.js';
import { recordOf } from './render-changes.js';

/** The most that waits for a moment. Each key also counts with the memory of its objects. */
const HELD = { bytes: 32 * 1024 * 1024, keyBytes: 500 };
/** The time between two snapshots. Each asks all nodes, so it grows with them, and with a slow opening. */
const REST_MS = { min: 250, perNode: 5, perOpeningMs: 4, slowMax: 5_000, partialSource: 1_000 };
const RETRY_MS = 500;

export interface FeedTask extends MirrorPair {
  readonly feed: Pick<ChangesOptions, 'cursor' | 'follow' | 'timeoutMs' | 'onRetry'>;
}

/** Changes to store, and the cursor to save afterwards. */
export interface Step extends Pick<ChangesPage, 'cursor' | 'isCaughtUp'> {
  readonly changes: readonly KeyCopy[];
  /** With these changes, the copy equals the source as it was at this time. */
  readonly momentMs?: number | undefined;
}

export function copyOf(change: Change): KeyCopy {
  return { version: change.version ?? NO_STAMP, ...recordOf(change) };
}

/** The newest state of each key that is not stored yet. */
class HeldKeys {
  readonly keys = new Map<string, KeyCopy>();
  #bytes = 0;

  get isFull(): boolean {
    return this.#bytes >= HELD.bytes;
  }

  add({ key, version, values }: KeyCopy): void {
    // A view could keep its whole page in memory.
    const own = values.map(({ value, expiresAtMs }) => ({ value: copyBytes(value), expiresAtMs }));
    const copy = { key: copyBytes(key), version, values: own };
    const name = byteText(key);
    this.#bytes += bytesOf(copy) - bytesOf(this.keys.get(name));
    this.keys.set(name, copy);
  }
}

function bytesOf(copy: KeyCopy | undefined): number {
  return copy ? HELD.keyBytes + 2 * copy.key.length + (copy.values[0]?.value.length ?? 0) : 0;
}

/**
 * Turns the feed of a serial namespace into steps from one of its moments to the next.
 *
 * It holds back the feed's changes, opens a snapshot, and then reads the feed up to the present again.
 * So it has every key that changed up to the snapshot. A key whose version is later is read from the
 * snapshot, and its change waits for the next moment. The first copy, and a backlog that does not fit
 * in memory, go key by key until the feed has caught up.
 */
export class Moments {
  readonly #task: FeedTask;
  /** Every change before it is stored or held. */
  #cursor: string | undefined;
  #held = new HeldKeys();
  /** The copy is between two moments anyway, so nothing is held back. */
  #isBetween: boolean;
  #isCaughtUp = false;
  #openingMs = 0;

  constructor(task: FeedTask, isFirstCopy: boolean) {
    this.#task = task;
    this.#cursor = task.feed.cursor;
    this.#isBetween = isFirstCopy;
  }

  /** @throws KvError */
  async *steps(): AsyncGenerator<Step, void, undefined> {
    const { source, feed } = this.#task;
    const follows = feed.follow !== false;
    for (;;) {
      try {
        yield* this.#gather();
        yield* this.#reachMoment();
        if (!follows) return;
        const minMs = this.#isBetween ? REST_MS.partialSource : REST_MS.min;
        const slowMs = Math.min(REST_MS.slowMax, REST_MS.perOpeningMs * this.#openingMs);
        await source.pause(Math.max(minMs, slowMs, REST_MS.perNode * source.nodeCount));
      } catch (error) {
        const failure = expected(error);
        const mayPass = isOutage(failure) || failure.code === 'KV_SNAPSHOT_ENDED';
        if (!follows || !mayPass || this.#cursor === undefined) throw error;
        feed.onRetry?.(failure);
        await source.pause(RETRY_MS);
      }
    }
  }

  /** Reads the feed until it has caught up. A copy that is at rest waits for a change. */
  async *#gather(): AsyncGenerator<Step, void, undefined> {
    const waits = this.#isCaughtUp && !this.#isBetween && this.#held.keys.size === 0;
    for await (const { changes, cursor, isCaughtUp } of this.#pages(waits)) {
      for (const change of changes) this.#held.add(copyOf(change));
      this.#cursor = cursor;
      this.#isBetween ||= this.#held.isFull;
      if (this.#isBetween || this.#held.keys.size === 0) yield this.#release(cursor);
      if (isCaughtUp && (this.#isBetween || this.#held.keys.size > 0)) return;
    }
  }

  async *#reachMoment(): AsyncGenerator<Step, void, undefined> {
    const { source } = this.#task;
    const start = this.#cursor ?? '';
    const beganMs = source.options.clock.monotonicMs();
    const snapshot = await source.snapshot().catch(expected);
    this.#openingMs = source.options.clock.monotonicMs() - beganMs;
    if (snapshot instanceof KvError) {
      yield this.#arrive(start, await this.#momentWithout(snapshot));
      return;
    }
    let later: HeldKeys | undefined = new HeldKeys();
    let end = start;
    let isPartial: boolean;
    try {
      isPartial = (await partialMarks(source.at(snapshot), this.#task)).length > 0;
      for await (const { changes, cursor } of this.#pages(false)) {
        await this.#holdAt(snapshot, changes, later);
        end = cursor;
        // The feed delivers the later changes again.
        if (later?.isFull === true) later = undefined;
        if (this.#held.isFull) yield this.#release(start);
      }
    } finally {
      await snapshot.close();
    }
    const momentMs = isPartial ? undefined : snapshot.timeMs;
    // A saved cursor must not pass a change that is only held.
    const step = this.#arrive(later?.keys.size === 0 ? end : start, momentMs);
    if (later !== undefined) [this.#held, this.#cursor] = [later, end];
    yield step;
  }

  /** Holds each key as the snapshot has it, and adds the newer changes to `later`. */
  async #holdAt(snapshot: Snapshot, changes: readonly Change[], later?: HeldKeys): Promise<void> {
    const wanted: Uint8Array[] = [];
    for (const change of changes.map(copyOf)) {
      const isLater = change.version.ms > snapshot.cutMs;
      if (isLater && later?.keys.has(byteText(change.key)) !== true) wanted.push(change.key);
      (isLater ? later : this.#held)?.add(change);
    }
    const source = this.#task.source.at(snapshot);
    await eachAtOnce(wanted, READS_AT_ONCE, async (key) => this.#held.add(await source.read(key)));
  }

  /** A source that does not change needs no snapshot. @throws KvError if a snapshot may come later */
  async #momentWithout(failure: KvError): Promise<number | undefined> {
    const { source, target, warn } = this.#task;
    const nowMs = source.nowMs();
    if (await isUnchangedSince(this.#task, this.#cursor))
      return (await partialMarks(source, this.#task)).length > 0 ? undefined : nowMs;
    if (source.hasSnapshots) throw failure;
    const message = `${source.title} has no snapshots until its upgrade is finished, so ${target.title} may hold part of a transaction until the source's writers stop`;
    warn({ code: 'KV_COPY_PARTIAL', message });
    return undefined;
  }

  #arrive(cursor: string, momentMs: number | undefined): Step {
    this.#isCaughtUp = true;
    const step = { ...this.#release(cursor), momentMs };
    this.#isBetween = momentMs === undefined;
    return step;
  }

  #release(cursor: string): Step {
    const changes = [...this.#held.keys.values()];
    this.#held = new HeldKeys();
    this.#isBetween ||= changes.length > 0;
    return { changes, cursor, isCaughtUp: this.#isCaughtUp };
  }

  #pages(follow: boolean): AsyncIterable<ChangesPage> {
    const { source, prefix, feed } = this.#task;
    const { client, namespace, signal } = source.options;
    const options = { ...feed, cursor: this.#cursor, follow };
    return client.changes({ namespace, prefix, signal, snapshot: true, ...options }).pages();
  }
}
