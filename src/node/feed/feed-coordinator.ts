import { badUsage, KvError } from '../../core/errors.js';
import { displacedBy, type StreamOwner } from '../../core/fair-share.js';
import {
  decodeFeedCursor,
  encodeFeedCursor,
  feedIdentity,
  shareBounds,
  type FeedCursor,
} from '../../core/feed/feed-cursor.js';
import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import type { ChangesRequest, ChangesResult, FeedReader } from '../../core/feed/feed-messages.js';
import { hasMarkPrefix, withoutMarks } from '../../core/feed/mirror-marks.js';
import { LIMITS } from '../../core/limits.js';
import { namespaceNamed } from '../../core/metadata/namespaces.js';
import type { Timer } from '../../env/clock.js';
import type { Counter } from '../../env/metrics.js';
import { quoted } from '../../stdx/nearest.js';
import { RequestValidator, type RequestValidatorParts } from '../coordinator/request-validation.js';
import { joinedView } from '../joined-view.js';
import type { ContextParts } from '../services.js';
import { FeedStream, type FeedStreamParts } from './feed-stream.js';
import { changesGap, type FeedScope, type NoteFilter } from './note-sources.js';

export type FeedCoordinatorParts = FeedStreamParts &
  RequestValidatorParts &
  ContextParts<'metrics' | 'random'>;

/** One of the places for consumers. */
interface Place {
  readonly owner: StreamOwner;
  /** Set while its stream is parked. */
  readonly cursor?: string;
}

/** A stream whose consumer has not asked for its next page yet. */
interface ParkedStream extends Place {
  readonly stream: FeedStream;
  readonly sinceMs: number;
  readonly expiry: Timer;
}

/** After this long without a request, a stream makes room for a new consumer. */
const ABANDONED_MS = 2_000;

const UNLIMITED: FeedReader = { user: undefined, connection: '', reserve: async () => true };

/** Serves the pages of change feeds. Any node can serve the next page; see FEED.md. */
export class FeedCoordinator {
  readonly #parts: FeedCoordinatorParts;
  readonly #validator: RequestValidator;
  /** By the cursor that continues each, oldest first. */
  readonly #parked = new Map<string, ParkedStream>();
  readonly #counters: Readonly<Record<'changes' | 'gaps', Counter>>;
  readonly #running = new Set<Place>();

  constructor(parts: FeedCoordinatorParts) {
    this.#parts = parts;
    this.#validator = new RequestValidator(parts);
    const { metrics } = parts;
    const counter = (name: string, help: string): Counter => metrics.counter({ name, help });
    this.#counters = {
      changes: counter(
        'kv_changes_delivered_total',
        'Changes that this node delivered to consumers.',
      ),
      gaps: counter(
        'kv_changes_gaps_total',
        'Requests of consumers that failed with KV_CHANGES_GAP.',
      ),
    };
    metrics.gaugeFrom(
      {
        name: 'kv_changes_consumers',
        help: 'Consumers of change feeds that this node coordinates.',
      },
      () => this.#running.size + this.#parked.size,
    );
  }

  /** Returns the page at the request's cursor. @throws KvError */
  async page(
    request: ChangesRequest,
    remainingMs: number,
    reader = UNLIMITED,
  ): Promise<ChangesResult> {
    const deadlineMs = this.#parts.clock.monotonicMs() + remainingMs;
    const place = { owner: reader };
    this.#running.add(place);
    try {
      const result = await this.#serve(request, deadlineMs, place);
      this.#counters.changes.inc(result.changes.length);
      return result;
    } catch (error) {
      if (error instanceof KvError && error.code === 'KV_CHANGES_GAP') this.#counters.gaps.inc();
      throw error;
    } finally {
      this.#running.delete(place);
    }
  }

  async #serve(
    request: ChangesRequest,
    deadlineMs: number,
    place: { readonly owner: FeedReader },
  ): Promise<ChangesResult> {
    const { clock, context, random } = this.#parts;
    const share = shareOf(request);
    const cursor = request.cursor === '' ? undefined : decodeFeedCursor(request.cursor);
    const { clusterId, recoveries } = joinedView(this.#parts.metadata).metadata;
    const identity = feedIdentity(clusterId, request);
    if (recoveries?.some(({ id }) => feedIdentity(id, request).scope === cursor?.scope) === true)
      throw changesGap(
        'the cluster was restored from a backup, and this cursor is of the original',
      );
    if (cursor !== undefined) await this.#admitCursor(cursor, identity, deadlineMs);
    const first = this.#scopeOf(request.namespace, cursor?.feed);
    const limited = context.limiter.admit(first.namespace, undefined, clock.monotonicMs());
    if (limited !== undefined) throw limited;
    const feed = first.namespace.feed?.id ?? 0;
    const filter = { feed, prefix: request.prefix, ...share };
    // A consumer that starts afresh from its cursor has no more use for its stream.
    const parked = this.#unpark(request.cursor);
    const kept = request.continues ? parked : undefined;
    const from = cursor ?? startOf(request);
    if (kept === undefined) this.#makeRoom(place);
    const stream = kept ?? new FeedStream(this.#parts, { scope: first, filter }, from);
    const streams = this.#running.size + this.#parked.size;
    const { total, max } = FEED_LIMITS.recentKeys;
    const task = {
      scope: () => this.#scopeOf(request.namespace, feed),
      follow: request.follow,
      deadlineMs,
      maxRecentKeys: Math.min(max, total / streams),
      maxNotes: FEED_LIMITS.queuedNotes / streams,
      reserve: place.owner.reserve,
    };
    const changes = await stream.page(task).catch((error: unknown) => {
      // It has delivered nothing, so a retry may go on with it.
      if (kept !== undefined) this.#park(request.cursor, stream, place);
      throw error;
    });
    const nonce = random.nextU32() * 0x10000 + (random.nextU32() >>> 16);
    const next = encodeFeedCursor({ feed, nonce, ...identity, ...stream.positions() });
    const { isCaughtUp } = stream;
    if (request.follow || !isCaughtUp) this.#park(next, stream, place);
    const wanted = hasMarkPrefix(request.prefix) ? changes : withoutMarks(changes);
    return { changes: wanted, cursor: next, isCaughtUp, clusterId: first.state.clusterId };
  }

  /** Checks a cursor, and waits for the epochs that it has seen. @throws KvError */
  async #admitCursor(
    cursor: FeedCursor,
    { scope, filter }: Pick<FeedCursor, 'scope' | 'filter'>,
    deadlineMs: number,
  ): Promise<void> {
    const { metadata, clock } = this.#parts;
    if (cursor.scope !== scope)
      throw badUsage(
        'the cursor belongs to another namespace or cluster; read that one, or start without a cursor',
      );
    if (cursor.filter !== filter)
      throw badUsage(
        'the cursor belongs to a feed with another prefix or worker; repeat those, or start without a cursor',
      );
    const epoch = cursor.members.reduce((max, { member }) => Math.max(max, member), cursor.epoch);
    const ownEpoch = (): number => joinedView(metadata).metadata.epoch;
    const waitMs = Math.min(LIMITS.requestMs, (deadlineMs - clock.monotonicMs()) / 2);
    if (epoch <= ownEpoch()) return;
    await metadata.catchUp(epoch, waitMs).catch(async (error: unknown) => {
      const before = ownEpoch();
      await metadata.syncWithVoters(waitMs);
      if (epoch <= ownEpoch()) return;
      if (ownEpoch() > before) throw error;
      throw changesGap('the cluster was rolled back to a time before this cursor');
    });
  }

  /** Looks up the namespace, whose feed must still be `feed` if that is given. @throws KvError */
  #scopeOf(name: string, feed: number | undefined): FeedScope {
    const { metadata, readiness, tasks } = this.#parts;
    const state = joinedView(metadata).metadata;
    const refusal = readiness.refusesClients() ?? this.#validator.ownClockRefusal(state.settings);
    if (refusal !== undefined) throw refusal;
    if (tasks.isStopping())
      throw new KvError('KV_NOT_READY', 'the node is stopping; use another node');
    const namespace = namespaceNamed(state.namespaces, name);
    if (feed !== undefined && namespace.feed?.id !== feed)
      throw changesGap(
        feed < namespace.id
          ? `namespace ${name} was dropped and created again`
          : `the feed of ${name} was turned off after this cursor`,
      );
    if (namespace.feed !== undefined) return { state, namespace };
    throw new KvError(
      'KV_CHANGES_OFF',
      `namespace ${name} keeps no changes: turn its feed on first`,
      {
        hints: [`kv namespace alter ${name} --changes 24h`],
      },
    );
  }

  /** @throws KvError KV_OVERLOADED */
  #makeRoom(place: Place): void {
    if (this.#running.size + this.#parked.size <= FEED_LIMITS.streams) return;
    const parked = [...this.#parked.values()];
    const nowMs = this.#parts.clock.monotonicMs();
    const others = [...parked, ...this.#running].filter((one) => one !== place);
    const displaced =
      parked.find(({ sinceMs }) => nowMs - sinceMs >= ABANDONED_MS) ??
      displacedBy(place.owner, others);
    if (displaced === undefined)
      throw new KvError(
        'KV_OVERLOADED',
        'this node serves too many change feeds; use another node',
      );
    if (displaced.cursor === undefined) this.#running.delete(displaced);
    else this.#unpark(displaced.cursor);
  }

  #park(cursor: string, stream: FeedStream, place: Place): void {
    // A consumer that has lost its place meanwhile must ask for a new one.
    if (!this.#running.delete(place)) return;
    const owner = { user: place.owner.user, connection: place.owner.connection };
    const { tasks, clock } = this.#parts;
    this.#unpark(cursor);
    const expiry = tasks.after(FEED_LIMITS.streamIdleMs, () => this.#parked.delete(cursor));
    this.#parked.set(cursor, { owner, cursor, stream, sinceMs: clock.monotonicMs(), expiry });
  }

  /** A cursor takes its stream only once, so the repeat of a lost page drops no change as a repeat. */
  #unpark(cursor: string): FeedStream | undefined {
    const parked = this.#parked.get(cursor);
    parked?.expiry.cancel();
    this.#parked.delete(cursor);
    return parked?.stream;
  }
}

/** @throws KvError KV_USAGE */
function shareOf(request: ChangesRequest): Pick<NoteFilter, 'fromToken' | 'toToken'> {
  const isAll = request.worker === 0 && request.workers === 0;
  const { worker, workers } = isAll ? { worker: 1, workers: 1 } : request;
  if (request.prefix.length > LIMITS.keyBytes)
    throw badUsage(
      `the prefix has ${request.prefix.length} bytes, but a key has at most ${LIMITS.keyBytes}`,
    );
  if (worker < 1 || worker > workers || workers > FEED_LIMITS.workers)
    throw badUsage(
      `worker ${worker} of ${workers} is not a share: count from 1, up to ${FEED_LIMITS.workers}`,
    );
  return shareBounds(worker, workers);
}

/** @throws KvError KV_USAGE */
function startOf({ start }: ChangesRequest): 'now' | 'snapshot' | 'history' {
  if (start === '' || start === 'now') return 'now';
  if (start === 'snapshot' || start === 'history') return start;
  throw badUsage(`unknown start ${quoted(start)}: use now, snapshot or history`);
}
