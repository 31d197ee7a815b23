import { expected, KvError } from '../../core/errors.js';
import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import type { InheritRequestBody, NoteEntry, NotePosition } from '../../core/feed/feed-messages.js';
import { awaitedHandovers } from '../../core/feed/feed-state.js';
import { readNotes, type Note } from '../../core/feed/note.js';
import { LIMITS } from '../../core/limits.js';
import type { Member, Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import { memberOf } from '../../core/metadata/member-of.js';
import { majority } from '../../core/metadata/voters.js';
import { PACE } from '../../core/pace-limits.js';
import { byCentre } from '../../core/rebalance/fencing.js';
import { nextTurn } from '../../pacing/incremental.js';
import { Pacer } from '../../pacing/pacer.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import type { NoteLog } from '../../store/api/access.js';
import { joinedView } from '../joined-view.js';
import type { ContextParts } from '../services.js';
import { encoded } from './note-replica.js';

interface NoteHandoverParts extends ContextParts<
  'ownId' | 'clock' | 'background' | 'metadata' | 'liveness' | 'peers' | 'tasks'
> {
  readonly notes: NoteLog;
}

/** The notes for one heir, in entries, each with the number that its last note has here. */
type Parcel = { number: number; readonly notes: Note[] }[];

/** How far a handover has come, so that another attempt does not fill the heirs with repeats. */
interface Progress {
  /** The feed and the placement that it is for. */
  readonly name: string;
  readonly member: number;
  /** The notes between these are distributed. */
  from: NotePosition;
  done: NotePosition;
  /** After that, the last entry that each heir has taken. */
  readonly sent: Map<NodeId, number>;
}

const HEIRS_AT_ONCE = 16;
/** Keeps a request well below the limit of a peer message, even with the longest keys. */
const PARCEL_ENTRIES = 32;

/** Gives this node's notes to the next owners of their keys before the node leaves. */
export class NoteHandover {
  readonly #parts: NoteHandoverParts;
  readonly #pacer: Pacer;
  /** Feeds are handed over one after another, so only the latest can be unfinished. */
  #handover: Progress | undefined;

  constructor(parts: NoteHandoverParts) {
    this.#parts = parts;
    this.#pacer = new Pacer(parts, PACE.feed);
  }

  async handOverAll(): Promise<void> {
    const state = joinedView(this.#parts.metadata).metadata;
    const own = memberOf(state, this.#parts.ownId);
    if (own?.state !== 'leaving' || state.plan?.step !== 'read-new') return;
    for (const namespace of awaitedHandovers(state, own)) await this.#handOver(namespace, own);
  }

  /** In step `read-new`, every later write is noted on a quorum of the next owners anyway. */
  async #handOver(namespace: Namespace, { joinedEpoch: member }: Member): Promise<void> {
    const { notes, metadata, tasks } = this.#parts;
    const feed = namespace.feed?.id ?? 0;
    const head = await notes.head(feed);
    const oldest = notes.oldest(feed);
    const name = `${feed} ${joinedView(metadata).metadata.placementEpoch}`;
    if (this.#handover?.name !== name)
      this.#handover = { name, member, from: oldest, done: oldest, sent: new Map() };
    const handover = this.#handover;
    let entries: NoteEntry[] = [];
    let count = 0;
    let start = this.#pacer.begin();
    for (let at = handover.done; at.number < head;) {
      if (tasks.isStopping()) return;
      const upTo = Math.min(head, at.number + this.#pacer.step(FEED_LIMITS.pageEntries));
      const page = await notes.read(feed, at, upTo);
      at = page.until;
      // Trimming has overtaken the handover, which is complete only from here.
      if (page.isLost) handover.from = at;
      entries.push(...page.entries);
      for (const entry of page.entries) count += readNotes(entry.notes).length;
      if (count < this.#pacer.step(FEED_LIMITS.handoverNotes) && at.number < head) continue;
      await this.#distribute(namespace, entries, handover);
      handover.done = at;
      await this.#pacer.rest({ sizeBytes: 0, start }, tasks.signal);
      [entries, count, start] = [[], 0, this.#pacer.begin()];
    }
    const { chain, number } = handover.from;
    await metadata.change(({ metadata: state }) => {
      const own = memberOf(state, this.#parts.ownId);
      const isAwaited = own && awaitedHandovers(state, own).some((one) => one.feed?.id === feed);
      return isAwaited ? { kind: 'hand-over-notes', feed, member, chain, number } : undefined;
    }, LIMITS.requestMs);
  }

  /** Stores each note on a majority of its key's next owners in each data centre. @throws KvError */
  async #distribute(
    { id, feed }: Namespace,
    entries: readonly NoteEntry[],
    { member, from, sent }: Progress,
  ): Promise<void> {
    const view = joinedView(this.#parts.metadata);
    const { epoch, namespaces } = view.metadata;
    const namespace = namespaces.find((one) => one.id === id);
    if (namespace === undefined || feed === undefined) return;
    const parcels = new Map<NodeId, Parcel>();
    const sets = new Set<readonly NodeId[]>();
    for (const [at, { number, notes }] of entries.entries()) {
      if (at % 64 === 63) await nextTurn(this.#parts.clock);
      for (const note of readNotes(notes)) {
        const { next } = view.ownersOf(namespace, note.token);
        sets.add(next);
        for (const nodeId of next.filter((one) => (sent.get(one) ?? 0) < number))
          addTo(parcels.getOrInsert(nodeId, []), number, note);
      }
    }
    const failed = new Map<NodeId, KvError>();
    await eachAtOnce(parcels, HEIRS_AT_ONCE, async ([nodeId, parcel]) => {
      const all = parcel.map(({ number, notes }) => ({
        origin: { member, chain: from.chain, number },
        notes: encoded(notes),
      }));
      await this.#send(nodeId, { epoch, namespace: id, feed: feed.id }, all).then(
        () => sent.set(nodeId, entries.at(-1)?.number ?? 0),
        (error: unknown) => failed.set(nodeId, expected(error)),
      );
    });
    const dcOf = (nodeId: NodeId): string => memberOf(view.metadata, nodeId)?.dc ?? '';
    for (const set of failed.size === 0 ? [] : sets)
      for (const owners of byCentre(set, { dcOf })) {
        const left = owners.filter((one) => memberOf(view.metadata, one)?.isForgotten !== true);
        const errors = left.flatMap((nodeId) => failed.get(nodeId) ?? []);
        if (errors[0] && left.length - errors.length < majority(left.length)) throw errors[0];
      }
  }

  async #send(
    nodeId: NodeId,
    {
      feed,
      ...scope
    }: { readonly epoch: number; readonly namespace: number; readonly feed: number },
    all: InheritRequestBody['entries'],
  ): Promise<void> {
    const { peers, liveness } = this.#parts;
    const link = liveness.stateOf(nodeId) === 'down' ? undefined : peers.linkTo(nodeId);
    if (link === undefined) throw new KvError('KV_UNAVAILABLE', `${peers.nameOf(nodeId)} is down`);
    for (let at = 0; at < all.length; at += PARCEL_ENTRIES) {
      const body = { kind: 'inherit', feed, entries: all.slice(at, at + PARCEL_ENTRIES) } as const;
      await link.repair({ body, ...scope }, LIMITS.requestMs);
    }
  }
}

function addTo(parcel: Parcel, number: number, note: Note): void {
  const last = parcel.at(-1);
  if (last === undefined || last.notes.length >= FEED_LIMITS.entryNotes)
    parcel.push({ number, notes: [note] });
  else {
    last.number = number;
    last.notes.push(note);
  }
}
