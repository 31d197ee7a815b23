import type { StreamOwner } from '../fair-share.js';
import type { NoteOrigin } from '../metadata/cluster-metadata.js';
import type { Sibling } from '../operations.js';
import type { RoutedCaller } from '../security/routed-caller.js';
import type { Version } from '../version/version.js';

/** A client's request for one page of a namespace's changes. */
export interface ChangesRequest {
  readonly namespace: string;
  readonly prefix: Uint8Array;
  /** Selects share `worker`, from 1, of `workers` equal shares of the tokens. 0 of 0 is all. */
  readonly worker: number;
  readonly workers: number;
  /** Empty for a new feed, which starts at `start`. */
  readonly cursor: string;
  /** `now`, which is also the meaning of an empty text, `snapshot` or `history`. */
  readonly start: string;
  /** Waits for new changes, instead of ending once the feed has caught up. */
  readonly follow: boolean;
  /** The caller has the whole page that returned the cursor, so repeats of it may be left out. */
  readonly continues: boolean;
  /** Set only by a router: the client for whom it sends the request. */
  readonly caller?: RoutedCaller | undefined;
}

/** Who reads a page. */
export interface FeedReader extends StreamOwner {
  /** Waits for the memory of one page, and returns whether the reader has it. */
  readonly reserve: (waitMs: number) => Promise<boolean>;
}

/** The state of a key after a change. With siblings, the single-value fields describe the newest. */
export interface KeyChange {
  readonly key: Uint8Array;
  /** The key was deleted, or its value has expired. */
  readonly deleted: boolean;
  readonly value: Uint8Array;
  /** Undefined if the key's tombstone has already been purged. */
  readonly version: Version | undefined;
  readonly expiresAtMs: number | undefined;
  readonly siblings?: readonly Sibling[] | undefined;
  readonly context?: Uint8Array | undefined;
}

export interface ChangesResult {
  readonly changes: readonly KeyChange[];
  /** Continues after this page. */
  readonly cursor: string;
  /** Every write that was acknowledged before the stream began has been delivered. */
  readonly isCaughtUp: boolean;
  readonly clusterId: string;
}

/**
 * Chains from this id on began on a store that has lost data or was rolled back, and not only rebuilt
 * its index. Releases before 0.7.0 draw such ids by chance.
 */
export const FIRST_LOSS_CHAIN = 0xf000_0000;

/** A place in one node's notes: just after the entry `number`. */
export interface NotePosition {
  /** Changes when the node loses its notes. It is 0 until then. */
  readonly chain: number;
  readonly number: number;
  /** Identifies the process that wrote the entry, since a rollback uses its number again. */
  readonly run: number;
}

/** Notes that were stored together. */
export interface NoteEntry extends Omit<NotePosition, 'chain'> {
  readonly atMs: number;
  /** Where inherited notes were on the member that left. */
  readonly origin?: NoteOrigin | undefined;
  readonly notes: Uint8Array;
}

/** Asks a node for the notes that have the prefix and a token in [fromToken, toToken). */
export interface NotesRequestBody {
  readonly kind: 'notes';
  readonly feed: number;
  /** Without it, the reply has only a position: the newest, or with `fromOldest` the oldest. */
  readonly after?: NotePosition | undefined;
  readonly fromOldest: boolean;
  readonly prefix: Uint8Array;
  readonly fromToken: number;
  readonly toToken: number;
  /** The node stops at the entry that reaches this many notes. */
  readonly limit: number;
  /** How long to wait for a matching note. */
  readonly waitMs: number;
  /** Asks for `open`. */
  readonly listsOpen: boolean;
}

export interface NotesReply {
  readonly kind: 'noted';
  /** The entries up to `until` that have matching notes. */
  readonly entries: readonly NoteEntry[];
  readonly until: NotePosition;
  readonly untilMs: number;
  /** The number of the newest entry, at a moment after the request arrived. */
  readonly head: number;
  /** Notes for the writes of open proposals and intents. They may be acknowledged, or never apply. */
  readonly open: Uint8Array;
  /** Notes that followed `after` are gone. `until` is the oldest position. */
  readonly isLost: boolean;
  /** The node may lack writes that it acknowledged, and their notes. */
  readonly isRecovering: boolean;
  readonly epoch: number;
}

/** Gives notes of a leaving node to a next owner of their keys. The reply is `completed`. */
export interface InheritRequestBody {
  readonly kind: 'inherit';
  readonly feed: number;
  readonly entries: readonly Pick<NoteEntry, 'origin' | 'notes'>[];
}
