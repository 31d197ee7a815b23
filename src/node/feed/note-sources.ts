import { CALLER_ADVICE } from '../../core/caller-advice.js';
import { expected, KvError } from '../../core/errors.js';
import type { FeedCursor, MemberPosition } from '../../core/feed/feed-cursor.js';
import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import type { NotesReply, NotesRequestBody } from '../../core/feed/feed-messages.js';
import { mayFormQuorum } from '../../core/feed/feed-state.js';
import { OPEN_APPEND, readNotes, weightOf, type Note } from '../../core/feed/note.js';
import type {
  ClusterMetadata,
  Namespace,
  NodeId,
  NoteOrigin,
} from '../../core/metadata/cluster-metadata.js';
import { PACE } from '../../core/pace-limits.js';
import { within } from '../../env/within.js';
import { namesText } from '../../stdx/wording.js';
import type { OperationContext } from '../routing/operation-context.js';
import type { ContextParts } from '../services.js';
import type { FeedRequest, NoteReplica } from './note-replica.js';
import { FIRST_POSITION, NoteSource, type QueuedEntry } from './note-source.js';

export interface NoteSourcesParts extends ContextParts<'ownId' | 'clock' | 'metadata' | 'peers'> {
  readonly context: OperationContext;
  readonly local: Pick<NoteReplica, 'handle'>;
}

export type NoteFilter = Pick<NotesRequestBody, 'feed' | 'prefix' | 'fromToken' | 'toToken'>;

/** A namespace with its feed on, and the metadata that it belongs to. */
export interface FeedScope {
  readonly state: ClusterMetadata;
  readonly namespace: Namespace;
}

/** How long the other members' notes wait for one that is behind, so that repeats stay close. */
const LAGGARD_MS = 200;

/** One consumer's positions on all members, and the rounds that show that it missed nothing. FEED.md has the argument. */
export class NoteSources {
  /** This consumer's share of the notes that the node's consumers request at a time. */
  maxNotes = Infinity;
  readonly #parts: NoteSourcesParts;
  readonly #filter: NoteFilter;
  readonly #onReply: () => void;
  /** By the members' `joinedEpoch`. */
  readonly #sources = new Map<number, NoteSource>();
  /** Set until a new feed has its positions. */
  #start: 'now' | 'history' | undefined;
  #scope: FeedScope;
  /** The epochs of the last complete round and of the running one. */
  #epoch: number;
  #roundEpoch: number | undefined;
  #isCaughtUp = false;
  /** A round that has `met` an open append ends it, and must be `repeated` to find its note. */
  #appends: 'none' | 'met' | 'repeated' = 'none';

  constructor(
    parts: NoteSourcesParts,
    task: { readonly scope: FeedScope; readonly filter: NoteFilter; readonly onReply: () => void },
    from: Pick<FeedCursor, 'epoch' | 'members'> | 'now' | 'history',
  ) {
    const { state, namespace } = task.scope;
    this.#parts = parts;
    this.#scope = task.scope;
    this.#filter = task.filter;
    this.#onReply = task.onReply;
    this.#start = typeof from === 'string' ? from : undefined;
    this.#epoch = typeof from === 'string' ? state.epoch : from.epoch;
    const known = new Map<number, Omit<MemberPosition, 'member'>>();
    if (typeof from !== 'string') for (const one of from.members) known.set(one.member, one);
    else if (from === 'history')
      for (const { member, ...oldest } of namespace.feed?.handovers ?? [])
        known.set(member, { position: { run: 0, ...oldest }, isLost: false });
    for (const member of state.members) {
      const isNew = this.#start !== undefined && member.state !== 'removed';
      const own = isNew ? { position: undefined, isLost: false } : known.get(member.joinedEpoch);
      if (own !== undefined) this.#sources.set(member.joinedEpoch, new NoteSource(member, own));
    }
    this.#followMembers();
    this.#beginRound();
  }

  /** Whether the positions may go into a cursor. */
  get hasStarted(): boolean {
    return this.#start === undefined;
  }

  /** Whether all that was acknowledged before the stream began is delivered. */
  get isCaughtUp(): boolean {
    return this.#isCaughtUp;
  }

  positions(): Pick<FeedCursor, 'epoch' | 'members'> {
    const members = [...this.#sources].map(([member, { position, isLost, earlier }]) => ({
      member,
      position,
      isLost,
      earlier,
    }));
    return { epoch: this.#epoch, members };
  }

  /** Whether a member has more to send than is queued. */
  hasBacklog(): boolean {
    return [...this.#sources.values()].some((one) => !one.isGone && one.behindAtMs !== undefined);
  }

  /** From 0 to 1, as the oldest undelivered note comes near to being trimmed. */
  urgency(): number {
    const nowMs = this.#parts.clock.wallMs();
    let oldestMs = nowMs;
    for (const { queue } of this.#sources.values())
      if (queue[0] !== undefined && queue[0].atMs > 0) oldestMs = Math.min(oldestMs, queue[0].atMs);
    const retentionMs = this.#scope.namespace.changesMs ?? Infinity;
    return Math.min(1, (nowMs - oldestMs) / Math.min(PACE.feed.urgentMs, retentionMs / 2));
  }

  /** Makes `isCaughtUp` wait for all that has been acknowledged by now. */
  restart(): void {
    this.#isCaughtUp = false;
    this.#beginRound();
  }

  /** Only replies to later requests count towards the round, so it gives up those in flight. */
  #beginRound(): void {
    this.#roundEpoch = this.#scope.state.epoch;
    this.#appends = 'none';
    for (const source of this.#sources.values()) source.poll = source.roundHead = undefined;
  }

  /** Follows the metadata, and completes the round if it can. @throws KvError KV_CHANGES_GAP */
  review(scope: FeedScope): void {
    if (scope.state !== this.#scope.state) {
      this.#scope = scope;
      const { state, namespace } = scope;
      const changed = Math.max(state.placementEpoch, namespace.feed?.layouts.at(-1)?.until ?? 0);
      this.#followMembers();
      if (changed > (this.#roundEpoch ?? this.#epoch)) this.#beginRound();
    }
    if (this.#roundEpoch === undefined) return;
    const all = [...this.#sources.values()];
    const lost = all.filter(({ isLost }) => isLost);
    if (this.#mayFormQuorum(lost))
      throw changesGap(
        `${namesOf(lost)} no longer ${lost.length === 1 ? 'has' : 'have'} the changes after this cursor: it is too old, or their history is lost (--changes and --changes-size must cover a whole snapshot, and a consumer's longest pause)`,
      );
    const isAwaited = (one: NoteSource): boolean =>
      !one.isGone && !one.hasFinishedRound && one.error === undefined;
    const isUnread = (one: NoteSource): boolean =>
      one.isLost || (!one.isGone && (!one.hasFinishedRound || one.isRecovering));
    if (all.some(isAwaited) || this.#mayFormQuorum(all.filter(isUnread))) return;
    if (this.#appends === 'met') {
      this.#beginRound();
      this.#appends = 'repeated';
      return;
    }
    for (const [member, source] of this.#sources) {
      source.isLost = false;
      if (source.isGone && this.#start !== 'history') this.#sources.delete(member);
    }
    this.#epoch = this.#roundEpoch;
    this.#roundEpoch = undefined;
    // The round that found the oldest positions has delivered nothing.
    if (this.#start === 'history') this.#beginRound();
    else this.#isCaughtUp = true;
    this.#start = undefined;
  }

  /** Returns why the feed cannot be complete at the moment, if that is so. */
  obstacle(): KvError | undefined {
    const stuck = [...this.#sources.values()].filter(
      (one) => one.isLost || (!one.isGone && (one.error !== undefined || one.isRecovering)),
    );
    if (!this.#mayFormQuorum(stuck)) return undefined;
    // Only the user can resolve a set that is too large to send.
    const oversized = stuck.find(({ error }) => error?.code === 'KV_TOO_MANY_SIBLINGS')?.error;
    if (oversized !== undefined) return oversized;
    const states = stuck
      .slice(0, 5)
      .map(
        ({ member, error, isLost }) =>
          `${member.name}: ${error?.message ?? (isLost ? 'lost its notes' : 'recovering')}`,
      );
    const message = `the change feed needs a quorum of each range (${states.join('; ')})`;
    return new KvError('KV_UNAVAILABLE', message, { hints: ['kv status'] });
  }

  /**
   * Asks each member that has nothing queued, or more to send. With `wantsAll`, it also asks those
   * that may have new notes behind the queued ones. An idle member holds the request.
   */
  request({ wantsAll = false } = {}): void {
    const nowMs = this.#parts.clock.monotonicMs();
    const { total, min, max } = FEED_LIMITS.requestedNotes;
    const share = Math.floor(Math.min(total, this.maxNotes) / this.#sources.size);
    const limit = Math.min(max, Math.max(min, share));
    for (const source of this.#sources.values()) {
      if (source.isGone || source.poll !== undefined || source.retryAtMs > nowMs) continue;
      if (this.#start !== undefined && source.roundHead !== undefined && !source.isRecovering)
        continue;
      const queued = source.queue.reduce((sum, { notes }) => sum + weightOf(notes), 0);
      const isOwed = this.#roundEpoch !== undefined && source.roundHead === undefined;
      const wantsMore = wantsAll || source.behindAtMs !== undefined || isOwed;
      if (queued === 0 || (wantsMore && queued < limit)) void this.#poll(source, limit);
    }
  }

  /** Returns the entries to deliver next, oldest first, which keeps the notes of one write together. */
  due(): readonly QueuedEntry[] {
    const nowMs = this.#parts.clock.monotonicMs();
    let horizonMs = Infinity;
    for (const { behindAtMs, poll, isGone } of this.#sources.values()) {
      const isLate = poll !== undefined && nowMs - poll.sentMs >= LAGGARD_MS;
      if (behindAtMs !== undefined && !isLate && !isGone)
        horizonMs = Math.min(horizonMs, behindAtMs);
    }
    const entries: QueuedEntry[] = [];
    for (const { queue, behindAtMs } of this.#sources.values())
      for (const entry of queue)
        if (entry.notes.length > 0 && (entry.atMs <= horizonMs || behindAtMs === horizonMs))
          entries.push(entry);
    return entries.sort((a, b) => a.atMs - b.atMs);
  }

  /** Moves past the queued notes that need no read, and returns whether that is all of them. */
  skip(isCovered: (note: Note) => boolean): boolean {
    for (const source of this.#sources.values()) {
      if (!source.queue.every(({ notes }) => notes.every(isCovered))) return false;
      for (const entry of source.queue) entry.notes = [];
      source.advance();
    }
    return true;
  }

  /** Whether a member that replies has yet to send a note as new as its time here. */
  awaitsNotes(versionsMs: ReadonlyMap<NodeId, number>): boolean {
    return [...this.#sources.values()].some(
      ({ member, error, notedMs }) => !error && notedMs < (versionsMs.get(member.nodeId) ?? 0),
    );
  }

  /** Adds the members that joined since the last round, and judges those that left. */
  #followMembers(): void {
    const { state, namespace } = this.#scope;
    const present = new Set(state.members.map(({ joinedEpoch }) => joinedEpoch));
    for (const member of namespace.feed?.cancelled ?? []) present.delete(member);
    // The others never owned a range.
    for (const member of this.#sources.keys())
      if (!present.has(member)) this.#sources.delete(member);
    for (const member of state.members) {
      let source = this.#sources.get(member.joinedEpoch);
      if (!present.has(member.joinedEpoch)) continue;
      if (source === undefined && member.joinedEpoch <= this.#epoch) continue;
      const position = this.hasStarted ? FIRST_POSITION : undefined;
      source ??= new NoteSource(member, { position, isLost: false });
      source.member = member;
      this.#sources.set(member.joinedEpoch, source);
      if (!source.isGone) continue;
      const handover = namespace.feed?.handovers.find((one) => one.member === member.joinedEpoch);
      const { chain, number = 0 } = source.position ?? {};
      const isHandedOver = handover?.chain === chain && (handover?.number ?? Infinity) <= number;
      source.isLost ||= this.hasStarted && !isHandedOver;
      source.queue = [];
      source.poll = undefined;
    }
  }

  /** A joining member acknowledges a write only in addition to a quorum of the others. */
  #mayFormQuorum(sources: readonly NoteSource[]): boolean {
    const members = sources.map(({ member }) => member).filter(({ state }) => state !== 'joining');
    return mayFormQuorum(members, { epoch: this.#epoch, ...this.#scope });
  }

  async #poll(source: NoteSource, limit: number): Promise<void> {
    const { clock, metadata } = this.#parts;
    const poll = (source.poll = { sentMs: clock.monotonicMs() });
    try {
      const reply = await this.#send(source, limit);
      // The reply may rest on members that this node does not know yet.
      if (reply.epoch > this.#scope.state.epoch)
        await metadata.catchUp(reply.epoch, FEED_LIMITS.replyMs);
      if (source.poll !== poll) return;
      source.poll = undefined;
      if (reply.isLost || (source.position === undefined && this.hasStarted)) {
        source.isLost ||= !source.mayStartAt(reply.until);
        this.#beginRound();
        source.add(reply, () => false);
        source.roundHead = undefined;
      } else source.add(reply, (origin) => this.#hasRead(origin));
      const hasAppend = readNotes(reply.open).some(({ checksum }) => checksum === OPEN_APPEND);
      if (hasAppend && this.#appends === 'none') this.#appends = 'met';
      // Only a reply after its recovery makes the member count.
      if (source.isRecovering && !reply.isRecovering) source.roundHead = undefined;
      if (source.isRecovering && !this.hasStarted)
        source.retryAtMs = poll.sentMs + FEED_LIMITS.retryMs;
    } catch (error) {
      if (source.poll !== poll) return;
      source.fail(expected(error), clock.monotonicMs() + FEED_LIMITS.retryMs);
    }
    this.#onReply();
  }

  async #send(source: NoteSource, limit: number): Promise<NotesReply> {
    const { ownId, clock, local, peers, context } = this.#parts;
    const { state, namespace } = this.#scope;
    const { nodeId } = source.member;
    const isFirst = source.roundHead === undefined;
    const isPrompt = isFirst || !this.hasStarted || source.error !== undefined;
    const body = {
      kind: 'notes',
      after: this.hasStarted ? source.fetched : undefined,
      fromOldest: this.#start === 'history',
      limit,
      waitMs: isPrompt ? 0 : source.isRecovering ? FEED_LIMITS.replyMs : FEED_LIMITS.pollMs,
      listsOpen: isFirst && this.hasStarted && namespace.mode === 'serial',
      ...this.#filter,
    } as const;
    const request: FeedRequest = { epoch: state.epoch, namespace: namespace.id, body };
    const timeoutMs = body.waitMs + FEED_LIMITS.replyMs;
    const link =
      nodeId !== ownId && context.router.isAlive(nodeId) ? peers.linkTo(nodeId) : undefined;
    const sent =
      nodeId === ownId ? local.handle(request, timeoutMs) : link?.repair(request, timeoutMs);
    const reply = sent && (await within(clock, timeoutMs, sent));
    if (reply?.kind === 'noted') return reply;
    throw new KvError('KV_UNAVAILABLE', sent === undefined ? 'down' : 'no reply in time');
  }

  /** A member without a source left before the last round, which made up for it. */
  #hasRead({ member, chain, number }: NoteOrigin): boolean {
    const source = this.#sources.get(member);
    if (source === undefined) return member <= this.#epoch;
    return source.position?.chain === chain && source.position.number >= number;
  }
}

function namesOf(sources: readonly NoteSource[]): string {
  return namesText(sources.map(({ member }) => member.name));
}

/** Builds the error for a feed that may have missed a change. */
export function changesGap(why: string): KvError {
  const message = `the change feed has a gap: ${why}; ${CALLER_ADVICE.takeSnapshot.command}`;
  return new KvError('KV_CHANGES_GAP', message);
}
