import type { KvError } from '../errors.js';
import type { ClientRequest, ClientResult } from '../operations.js';
import type { SlotRun } from '../repair/slot-map.js';
import type { PageRequestBody, PageReply } from '../scan/scan-messages.js';
import type { Stamp, Version } from '../version/version.js';
import type { KeyValue } from './entry-fields.js';
import type { Receipt } from './receipt.js';
import {
  snapshotMessageBytes,
  type ClocksReply,
  type RecordsQuery,
  type RecordsReply,
  type SnapshotStep,
} from './snapshot-messages.js';
import { stepBytes, stepResultBytes, type Step, type StepOf, type StepResult } from './steps.js';

export type { KeyValue, Receipt };

/** One change in a partition's history: the results of a batch of requests. */
export interface Proposal {
  /** The ballot under which it was first proposed, which identifies it. */
  readonly version: Version;
  /** The decision that an acceptor must commit first; undefined if a quorum already has. */
  readonly after: Version | undefined;
  readonly receipts: readonly Receipt[];
  /** Encoded records, by the user's key. */
  readonly records: readonly KeyValue[];
  /** The partition's whole lock table after this proposal, encoded. Undefined if it is empty. */
  readonly lockTable?: Uint8Array | undefined;
}

/** A proposal's version, and a ballot under which it was proposed. Only an amendment's version can be the higher. */
export interface Vote {
  readonly ballot: Version;
  readonly version: Version;
}

/** A proposal that a replica has accepted and not committed. */
export interface OpenProposal {
  readonly ballot: Version;
  readonly proposal: Proposal;
}

/** The durable Paxos state of one partition on one replica. */
export interface AcceptorState {
  /** The newest committed decision. */
  readonly head: Vote | undefined;
  readonly open: OpenProposal | undefined;
}

/** The keys of a partition that a scan reads: those with the prefix, and a data key in [gte, lt). */
export interface PartitionRange extends Pick<
  PageRequestBody,
  'gte' | 'lt' | 'reverse' | 'prefix' | 'liveAtMs' | 'keys'
> {
  readonly wantsValues: boolean;
  /** With `liveAtMs`: the replica may stop after this many live records. */
  readonly limit?: number | undefined;
}

export type PartitionPage = Pick<PageReply, 'copies' | 'until' | 'omitted'>;

/** A replica's reply to `inspect` or `prepare`. */
export interface PartitionState extends AcceptorState {
  readonly kind: 'state';
  /** The head's lock table, if the head is the last vote. */
  readonly lockTable?: Uint8Array | undefined;
  readonly watermarkMs: number;
  /** For each requested key: its encoded record, only its version, or undefined if it has none. */
  readonly copies: readonly (Uint8Array | Version | undefined)[];
  /** The receipts that exist for the requested ids. */
  readonly receipts: readonly Receipt[];
  /** The records in the requested range. */
  readonly page?: PartitionPage | undefined;
}

/** What a coordinator read on its own replica. A peer votes for an offer only if it knows no more. */
export interface OfferBasis {
  /** The coordinator's last vote, and whether it has committed that. */
  readonly vote: Vote | undefined;
  readonly isCommitted: boolean;
  readonly watermarkMs: number;
  readonly keys: readonly Uint8Array[];
  /** The version of each key's record. */
  readonly versions: readonly (Version | undefined)[];
  readonly ids: readonly Uint8Array[];
  /** From this time on, the receipt of one of the ids may be gone. */
  readonly idsUntilMs: number;
  readonly onlyDeletes: boolean;
}

/** A decision that a replica has accepted. */
export interface BareCommit extends Vote {
  readonly partition: Uint8Array;
}

/** Empties the lock table of the decision with this version, without a new ballot. */
export interface Amendment {
  readonly version: Version;
  readonly step: StepOf<'resolve' | 'forget'>;
}

/** A Paxos request for one partition. */
export type PartitionRequest = PaxosRequest & {
  /** The ballot needs every voter, so even one with lost or corrupt state takes part. */
  readonly isUnanimous?: boolean | undefined;
  /** Set in a ballot that may change the lock table. */
  readonly use?: BallotUse | undefined;
};

/** What a ballot needs disk space for. No full disk refuses one that only finishes transactions. */
export type BallotUse = 'write' | 'delete' | 'finish';

type PaxosRequest =
  | {
      readonly kind: 'inspect';
      readonly keys: readonly Uint8Array[];
      readonly wantsValues: boolean;
      readonly range?: PartitionRange | undefined;
    }
  | {
      readonly kind: 'prepare';
      readonly ballot: Version;
      readonly keys: readonly Uint8Array[];
      readonly ids: readonly Uint8Array[];
      /** The requests with these ids only delete or shrink values, so they may use part of the disk reserve. */
      readonly onlyDeletes?: boolean | undefined;
      readonly range?: PartitionRange | undefined;
    }
  | ({ readonly kind: 'accept' } & OpenProposal)
  /** A prepare and an accept in one request. */
  | ({ readonly kind: 'offer'; readonly basis: OfferBasis } & OpenProposal)
  /**
   * The vote that completes a quorum. The proposal is then decided, so the replica commits it at once.
   * This is not a transaction's step `decide`.
   */
  | ({ readonly kind: 'decide' } & OpenProposal)
  /** Asks for a vote that the replica commits at once. */
  | ({ readonly kind: 'amend' } & Amendment)
  /**
   * Tells a replica that a proposal is decided. `proposal` carries the content for a replica that
   * has not accepted it.
   */
  | ({
      readonly kind: 'commit';
      /** An accept is waiting for this commit, so even a full disk takes it. */
      readonly isNeeded: boolean;
      readonly proposal: Proposal | undefined;
    } & Vote)
  /** Requests the content of the replica's head, if it has this version. */
  | { readonly kind: 'fetch'; readonly version: Version };

/** A request that hands over or purges a range. */
export type RangeRequest =
  /** Rejects ballots below `fenceMs` from now on, and lists the partitions with open proposals or lock tables. */
  | {
      readonly kind: 'list-open';
      readonly runs: readonly SlotRun[];
      readonly fenceMs: number;
      readonly after: Uint8Array | undefined;
    }
  /** Lists stored heads or receipts in key order. */
  | {
      readonly kind: 'list-heads' | 'list-receipts';
      readonly run: SlotRun;
      readonly after: Uint8Array | undefined;
    }
  /** Stores heads and receipts that another owner listed. */
  | { readonly kind: 'adopt'; readonly entries: readonly KeyValue[] };

export type SerialRequestBody =
  | PartitionRequest
  | RangeRequest
  | SnapshotStep
  | RecordsQuery
  /** Commits of several partitions, which wait for the replica's next sync. */
  | { readonly kind: 'commits'; readonly commits: readonly BareCommit[] }
  /** Asks an owner to coordinate a client's request. */
  | { readonly kind: 'forward'; readonly request: ClientRequest }
  /** Asks an owner to coordinate a step of a transaction across partitions. */
  | { readonly kind: 'step'; readonly step: Step };

export type SerialReplyBody =
  | PartitionState
  | ClocksReply
  | RecordsReply
  /** The request's ballot is too low: the replica takes only ballots above `ballot`. */
  | { readonly kind: 'rejected'; readonly ballot: Version }
  /** `sequence` is the store's durable sequence, which lets peers detect a rolled-back disk. */
  | { readonly kind: 'accepted'; readonly sequence: number }
  /** The replica does not have the decision that the request refers to. */
  | { readonly kind: 'lacks' }
  | { readonly kind: 'done' }
  /** The replica knows more than an offer's basis, and will never vote for that offer. */
  | { readonly kind: 'differs' }
  /** The positions of the commits in a list that the replica has not applied. */
  | { readonly kind: 'committed'; readonly missed: readonly number[] }
  | { readonly kind: 'decision'; readonly proposal: Proposal }
  /** `lostBelowMs` bounds the ballots that this replica may have forgotten; 0 without data loss. */
  | {
      readonly kind: 'open';
      readonly partitions: readonly Uint8Array[];
      readonly lostBelowMs: number;
    }
  /** `until` is the last key read; undefined at the end of the run. */
  | {
      readonly kind: 'entries';
      readonly entries: readonly KeyValue[];
      readonly until: Uint8Array | undefined;
    }
  | { readonly kind: 'result'; readonly result: ClientResult | KvError }
  | { readonly kind: 'stepped'; readonly result: StepResult };

/** A request about a serial namespace, on the data stream. */
export interface SerialRequest {
  readonly kind: 'serial';
  readonly epoch: number;
  readonly namespace: number;
  /** The partition; empty for a request about several. */
  readonly key: Uint8Array;
  readonly body: SerialRequestBody;
}

export interface SerialReply {
  readonly kind: 'serial';
  readonly stamp: Stamp;
  readonly body: SerialReplyBody;
}

/** Returns the proposal for which a request asks a vote, if any. */
export function proposedIn(body: SerialRequestBody): Proposal | undefined {
  const { kind } = body;
  return kind === 'accept' || kind === 'offer' || kind === 'decide' ? body.proposal : undefined;
}

/** Whether a request asks for a vote, which the replica syncs. */
export function asksVote(body: SerialRequestBody): boolean {
  return body.kind === 'amend' || proposedIn(body) !== undefined;
}

/** Whether the receiver coordinates the request, which takes several round trips. */
export function isDelegated({ kind }: SerialRequestBody): boolean {
  return kind === 'forward' || kind === 'step';
}

/** An upper bound on the fixed fields of one part of a message. */
const PART_BYTES = 64;

/** Returns an upper bound on the encoded size of a proposal. */
export function proposalBytes(proposal: Proposal | undefined): number {
  if (proposal === undefined) return 0;
  const { receipts, records, lockTable } = proposal;
  return PART_BYTES + receiptBytes(receipts) + entryBytes(records) + (lockTable?.length ?? 0);
}

/** Estimates the size of a request. It is an upper bound except for a forwarded request. */
export function requestBodyBytes(body: SerialRequestBody): number {
  switch (body.kind) {
    case 'inspect':
      return PART_BYTES + listBytes(body.keys) + rangeBytes(body.range);
    case 'prepare':
      return 2 * PART_BYTES + listBytes(body.keys) + listBytes(body.ids) + rangeBytes(body.range);
    case 'accept':
    case 'decide':
    case 'commit':
      return PART_BYTES + proposalBytes(body.proposal);
    case 'offer': {
      const { keys, ids } = body.basis;
      return 2 * PART_BYTES + proposalBytes(body.proposal) + listBytes(keys) + listBytes(ids);
    }
    case 'commits':
      return PART_BYTES + listBytes(body.commits.map(({ partition }) => partition));
    case 'list-open':
      return PART_BYTES + (body.after?.length ?? 0) + 8 * body.runs.length;
    case 'list-heads':
    case 'list-receipts':
      return PART_BYTES + (body.after?.length ?? 0);
    case 'adopt':
      return PART_BYTES + entryBytes(body.entries);
    case 'step':
    case 'amend':
      return stepBytes(body.step);
    case 'snapshot':
    case 'records':
      return snapshotMessageBytes(body);
    case 'fetch':
    case 'forward':
      return PART_BYTES;
  }
}

/** Estimates the size of a reply. It is an upper bound except for a forwarded result. */
export function replyBodyBytes(body: SerialReplyBody): number {
  if (body.kind === 'state') {
    const { open, copies, receipts, page, lockTable } = body;
    return (
      2 * PART_BYTES +
      proposalBytes(open?.proposal) +
      (lockTable?.length ?? 0) +
      listBytes(copies) +
      receiptBytes(receipts) +
      pageBytes(page)
    );
  }
  if (body.kind === 'stepped') return stepResultBytes(body.result);
  if (body.kind === 'records') return snapshotMessageBytes(body);
  if (body.kind === 'decision') return proposalBytes(body.proposal);
  if (body.kind === 'open') return PART_BYTES + listBytes(body.partitions);
  if (body.kind === 'committed') return PART_BYTES + 2 * body.missed.length;
  if (body.kind === 'entries')
    return PART_BYTES + entryBytes(body.entries) + (body.until?.length ?? 0);
  return PART_BYTES;
}

function listBytes(items: PartitionState['copies']): number {
  let bytes = 0;
  for (const item of items) bytes += PART_BYTES + (item instanceof Uint8Array ? item.length : 0);
  return bytes;
}

function rangeBytes(range: PartitionRange | undefined): number {
  return range === undefined
    ? 0
    : listBytes([range.gte, range.lt, range.prefix, ...(range.keys ?? [])]);
}

function pageBytes(page: PartitionPage | undefined): number {
  if (page === undefined) return 0;
  const entries = page.copies.map(({ dataKey, bytes }) => ({ key: dataKey, value: bytes }));
  return PART_BYTES + page.until.length + entryBytes(entries);
}

function entryBytes(entries: readonly KeyValue[]): number {
  let bytes = 0;
  for (const { key, value } of entries) bytes += PART_BYTES + key.length + value.length;
  return bytes;
}

function receiptBytes(receipts: readonly Receipt[]): number {
  let bytes = 0;
  for (const { id, result } of receipts) bytes += PART_BYTES + id.length + result.length;
  return bytes;
}
