import type { KvClient } from '../../client/client.js';
import type { Change, ChangesOptions } from '../../client/feed.js';
import { expected, type KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { compareVersions, formatVersion, type Version } from '../../core/version/version.js';
import { pause } from '../../env/pause.js';
import type { Random } from '../../env/random.js';
import type { Findings } from '../run/findings.js';
import type { SimProcess } from '../sim-process.js';
import type { ClockWatch } from '../workload/clock-watch.js';
import { lifeAfter, type CursorLife } from './gap-causes.js';
import type { StoredKeys } from './stored-keys.js';

export interface ConsumerParts {
  readonly client: KvClient;
  readonly process: SimProcess;
  readonly random: Random;
  readonly findings: Findings;
  readonly clocks: ClockWatch;
  readonly storedKeys: StoredKeys;
  readonly options: Pick<ChangesOptions, 'namespace' | 'worker'>;
  /** The scheduler's time, which no fault changes. */
  readonly nowMs: () => number;
  /** Called with the life of the cursor that had the gap. */
  readonly onGap: (error: KvError, life: CursorLife | undefined) => void;
}

const RETRY_MS = 1_000;

/** Builds a copy from a change feed, and checks that no key goes back within a stream or is invented. */
export class FeedConsumer {
  /** The live keys. */
  readonly copy = new Map<string, Change>();
  delivered = 0;
  #parts: ConsumerParts;
  readonly #stopping = new AbortController();
  #cursor: string | undefined;
  #life: CursorLife | undefined;

  constructor(parts: ConsumerParts) {
    this.#parts = parts;
  }

  get name(): string {
    return this.#parts.process.name;
  }

  /** Alternates between being away and following, until `stop`. Each visit ends between two changes. */
  async run({
    awayMs,
    visitMs,
  }: {
    readonly awayMs: number;
    readonly visitMs: number;
  }): Promise<void> {
    const { process, random } = this.#parts;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      await pause(process, random.nextFloat() * awayMs, signal);
      const untilMs = process.monotonicMs() + random.nextFloat() * visitMs;
      if ((await this.#read({ follow: true, signal }, untilMs)) !== undefined)
        await pause(process, RETRY_MS, signal);
    }
  }

  stop(): void {
    this.#stopping.abort();
  }

  /** Goes on in a new process, with its copy and its cursor. */
  restart(fresh: Pick<ConsumerParts, 'client' | 'process'>): void {
    this.#parts = { ...this.#parts, ...fresh };
  }

  /** Reads until the feed has caught up. Returns the error that prevents it. */
  catchUp(): Promise<KvError | undefined> {
    return this.#read({ follow: false }, Infinity);
  }

  async #read(how: ChangesOptions, untilMs: number): Promise<KvError | undefined> {
    const { client, process, options, nowMs, onGap } = this.#parts;
    const feed = client.changes({ cursor: this.#cursor, snapshot: true, ...options, ...how });
    const stream = new StreamOrder(this.#parts);
    const visitMs = nowMs();
    try {
      for await (const page of feed.pages()) {
        for (const change of page.changes) {
          this.#apply(change, stream);
          if (process.monotonicMs() >= untilMs && change !== page.changes.at(-1)) return undefined;
        }
        this.#cursor = page.cursor;
        this.#life = lifeAfter(this.#life, page, visitMs);
        if (process.monotonicMs() >= untilMs) break;
      }
      return undefined;
    } catch (thrown) {
      const error = expected(thrown);
      if (error.code !== 'KV_CHANGES_GAP') return error;
      onGap(error, this.#life);
      this.#cursor = this.#life = undefined;
      this.copy.clear();
      return error;
    }
  }

  #apply(change: Change, stream: StreamOrder): void {
    const key = change.keyText();
    const problem = stream.add(key, change);
    const { findings, storedKeys } = this.#parts;
    if (problem !== undefined)
      findings.add('feed-went-back', `${this.name} got ${key} ${problem}`, { key });
    // A change without a version claims that a tombstone has been purged.
    if (change.version === undefined && !storedKeys.has(key))
      findings.add('feed-differs', `${this.name} got a deletion of ${key}, which never existed`, {
        key,
      });
    if (change.deleted) this.copy.delete(key);
    else this.copy.set(key, change);
    this.delivered += 1;
    this.#cursor = change.cursor;
  }
}

/** What one stream has delivered of each key. */
class StreamOrder {
  readonly #last = new Map<string, Change>();
  /** The siblings that a later change no longer had. */
  readonly #replaced = new Set<string>();
  readonly #parts: Pick<ConsumerParts, 'clocks' | 'findings'>;

  constructor(parts: Pick<ConsumerParts, 'clocks' | 'findings'>) {
    this.#parts = parts;
  }

  /** Returns how the change goes back, if it does. */
  add(key: string, change: Change): string | undefined {
    const last = this.#last.get(key);
    const { version, deleted } = change;
    this.#last.set(key, change);
    if (change.context !== undefined) {
      const dotsOf = (one: Change | undefined): readonly string[] =>
        one?.siblings?.map((sibling) => `${key} ${formatVersion(sibling.version)}`) ?? [];
      const dots = dotsOf(change);
      for (const dot of dotsOf(last)) if (!dots.includes(dot)) this.#replaced.add(dot);
      return dots.some((dot) => this.#replaced.has(dot))
        ? 'with a sibling that was gone'
        : undefined;
    }
    if (last?.version === undefined || version === undefined) return undefined;
    const order = compareVersions(version, last.version);
    // Each attempt at a write has its own expiry, so one may outlive another.
    const isRevived =
      order === 0 && last.deleted && !deleted && last.expiresAtMs === change.expiresAtMs;
    // As for a read: a clock that has not been set back yet may find a later value expired.
    if (isRevived && this.#isAfterSetBack(change, version)) {
      this.#parts.findings.excuse('early-expiry');
      return undefined;
    }
    return order < 0 || isRevived
      ? `at ${formatVersion(version)} after ${formatVersion(last.version)}`
      : undefined;
  }

  /** Such a value's TTL counts from the corrected clocks, but its version follows the former ones. */
  #isAfterSetBack({ expiresAtMs = Infinity }: Change, version: Version): boolean {
    const formerMs = this.#parts.clocks.steppedBackFromMs();
    return expiresAtMs <= formerMs && expiresAtMs + LIMITS.hlcReserveMs < version.ms;
  }
}
