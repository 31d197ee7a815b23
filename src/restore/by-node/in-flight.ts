import { KvError } from '../../core/errors.js';
import { decodeHint, decodeHintKey, HINT_KEYS } from '../../core/hints/hint.js';
import { LIMITS } from '../../core/limits.js';
import type { Namespace } from '../../core/metadata/cluster-metadata.js';
import { userNamespaces } from '../../core/metadata/restart-lease.js';
import { partitionOf } from '../../core/ring/token.js';
import { isAbove, isSame } from '../../core/serial/paxos-rules.js';
import type { Proposal } from '../../core/serial/serial-messages.js';
import {
  decodeHead,
  decodeOpen,
  decodeReceipt,
  decodeStateKey,
  encodeHead,
  encodeReceipt,
  isReceiptKey,
  OPEN_KEYS,
  PENDING_KEYS,
  STATE_KIND,
  STATE_PREFIX,
  stateKey,
  type PartitionAddress,
  type StateKey,
} from '../../core/serial/state-format.js';
import { DATA_PREFIX, decodeDataKey, encodeDataKey } from '../../core/version/data-key.js';
import { decodeRecord, versionOfRecord } from '../../core/version/record-codec.js';
import type { Version } from '../../core/version/version.js';
import { byteText } from '../../stdx/byte-text.js';
import { copyBytes } from '../../stdx/bytes.js';
import {
  DirectoryCursor,
  frameEntries,
  isDataKey,
  isShared,
  plainValue,
  Progress,
  type Place,
  type ProgressEnv,
} from '../../store/api/format.js';
import type { AdoptedLog } from '../../store/api/open.js';
import {
  framesOf,
  isDamage,
  type BackupLog,
  type BackupLogs,
  type SegmentName,
} from '../backup-log.js';
import { BackupOwners } from '../backup-owners.js';
import { ceilingOf } from '../log-reader.js';
import { PartitionCut, type LoggedVote } from '../partition-cut.js';
import { SharedValues } from '../shared-values.js';
import { VoteHistory } from '../vote-history.js';
import { needsMerge, staleHintMs } from './restored-cluster.js';

/** Where a backup has a value. */
interface Located {
  readonly log: BackupLog;
  readonly segment: SegmentName;
  readonly key: Uint8Array;
  readonly place: Pick<Place, 'position' | 'length'>;
}

interface RecentVote extends LoggedVote {
  /** The proposal and its predecessor, unless the vote is a commit. */
  readonly open: Located | undefined;
  readonly after: Version | undefined;
}

/** A serial partition of this node in which some replica voted while the logs were being sealed. */
interface ActivePartition {
  readonly address: PartitionAddress;
  readonly history: VoteHistory<RecentVote>;
  readonly cut: PartitionCut;
}

/** Takes about 1 GB of heap. */
const VOTES_MAX = 2_000_000;

/**
 * Merges what was in flight while the nodes sealed their logs, and corrects one node's store. It
 * reads only the last seconds of its own log, and of the others if the backup has no `cutMs`.
 * BY-NODE.md has the argument.
 */
export class InFlight {
  readonly #backup: BackupLogs;
  /** The index of this node's log. */
  readonly #own: number;
  readonly #owners: BackupOwners;
  readonly #serial: ReadonlyMap<number, Namespace>;
  /** A ballot up to this time was issued before any log was sealed. */
  readonly #settledMs: number;
  readonly #partitions = new Map<string, ActivePartition>();
  #votes = 0;

  constructor(backup: BackupLogs, own: BackupLog) {
    const { namespaces, settings } = backup.metadata;
    const serial = userNamespaces(namespaces).filter(({ mode }) => mode === 'serial');
    this.#backup = backup;
    this.#own = backup.logs.indexOf(own);
    this.#owners = new BackupOwners(backup);
    this.#serial = new Map(serial.map((one) => [one.id, one]));
    this.#settledMs = backup.upToMs - settings.clockSkewMaxMs - LIMITS.clientTotalMs;
  }

  /**
   * Reads the recent votes of all logs. Returns the logs whose ends are damaged; if there are any,
   * start again without them.
   * @throws KvError
   */
  async readVotes(env: ProgressEnv): Promise<ReadonlyMap<BackupLog, KvError>> {
    const damaged = new Map<BackupLog, KvError>();
    const logs =
      this.#serial.size === 0 || this.#backup.cutMs !== undefined ? [] : this.#backup.logs;
    const progress = new Progress(env, 'reading the last transactions of the backup');
    for (const [source, log] of logs.entries()) {
      progress.reach(source, logs.length);
      await this.#readVotesOf(log, source).catch((error: unknown) => {
        if (!isDamage(error)) throw error;
        damaged.set(log, error);
      });
    }
    for (const { history, cut } of this.#partitions.values())
      for (const vote of history.standing())
        // An old proposal has votes that were not read, so it counts as settled under any ballot.
        cut.add(vote.version.ms > this.#settledMs ? vote : { ...vote, ballot: vote.version });
    return damaged;
  }

  /** Corrects the store that was built from this node's log. It is safe to repeat. @throws KvError */
  async correct(store: AdoptedLog): Promise<void> {
    await this.#undoLateChanges(store);
    if (this.#backup.cutMs !== undefined) await dropUnfinished(store);
    await this.#completeProposals(store);
    for (const partition of this.#partitions.values()) await this.#resetVotes(store, partition);
    const staleMs = staleHintMs(this.#backup);
    for await (const { key, value } of await store.iterate(HINT_KEYS)) {
      const hint = decodeHint(key, value);
      // A hint holds only one record of a transaction, and the votes hold all of them.
      const isUsable = hint !== undefined && !this.#serial.has(decodeHintKey(key).namespace);
      if (!isUsable || versionOfRecord(hint.record).ms <= staleMs) await store.set(key, undefined);
    }
  }

  /** Lists the segments that may hold a version above `#settledMs`, oldest first. */
  async #tailOf(log: BackupLog): Promise<readonly SegmentName[]> {
    const aheadMs = this.#backup.metadata.settings.clockSkewMaxMs + LIMITS.hlcReserveMs;
    const segments = await log.segments();
    let from = segments.length - 1;
    while (from > 0 && (await firstCeilingMs(log, segments[from]!)) + aheadMs > this.#settledMs)
      from -= 1;
    return segments.slice(from);
  }

  async #readVotesOf(log: BackupLog, source: number): Promise<void> {
    for (const segment of await this.#tailOf(log))
      for await (const { key, place, value } of entriesOf(log, segment, [STATE_PREFIX]))
        if (place !== undefined) {
          const { position, length } = place;
          const at = { log, segment, key: copyBytes(key), place: { position, length } };
          this.#addVote(source, at, value);
        } else if (!isReceiptKey(key)) this.#removeVote(source, key);
  }

  #removeVote(source: number, key: Uint8Array): void {
    const address = decodeStateKey(key);
    if (address !== undefined && address.kind !== STATE_KIND.pending)
      this.#partitions.get(nameOf(address))?.history.add(source, kindOf(address), undefined);
  }

  #addVote(source: number, at: Located, value: Uint8Array): void {
    const address = decodeStateKey(at.key);
    const namespace = address && this.#serial.get(address.namespace);
    if (address === undefined || namespace === undefined) return;
    const { writers, voters } = this.#owners.of(namespace, address.token);
    // A node that was gaining the partition in a cancelled plan takes its own votes back.
    if (writers.includes(this.#own) ? !writers.includes(source) : source !== this.#own) return;
    const open = address.kind === STATE_KIND.open ? decodeOpen(at.key, value) : undefined;
    const head = address.kind === STATE_KIND.head ? decodeHead(at.key, value) : undefined;
    const ballot = (open ?? head)?.ballot;
    const version = (open?.proposal ?? head)?.version;
    if (ballot === undefined || version === undefined || ballot.ms <= this.#settledMs) return;
    if (++this.#votes > VOTES_MAX)
      throw needsMerge(this.#backup.id, 'has too many recent serial writes for one node to merge');
    const partition = this.#partitions.getOrInsertComputed(nameOf(address), () => ({
      address,
      history: new VoteHistory<RecentVote>(this.#settledMs),
      cut: new PartitionCut({ voters, settledMs: this.#settledMs, watermarkMs: 0 }),
    }));
    const after = open?.proposal.after;
    const vote = { source, ballot, version, after, open: open && at };
    partition.history.add(source, kindOf(address), vote);
  }

  /** Whether a record or a receipt, or with `cutMs` a head, belongs to a decision after the cut. */
  #isCutOff(key: Uint8Array, value: Uint8Array | undefined): boolean {
    const data = isDataKey(key) ? decodeDataKey(key) : undefined;
    const address = data ? { partition: partitionOf(data.key), ...data } : decodeStateKey(key);
    if (value === undefined || address === undefined || !this.#serial.has(address.namespace))
      return false;
    const { cutMs } = this.#backup;
    const version = versionOf(key, value);
    if (cutMs !== undefined) return (version?.ms ?? 0) > cutMs;
    const cut = this.#partitions.get(nameOf(address))?.cut;
    if (cut === undefined || version === undefined || isHeadKey(key)) return false;
    return version.ms > this.#settledMs && cut.excludes(version, this.#own);
  }

  /**
   * Takes back the writes that are cut off, and the removal of hints whose targets may have sealed
   * before they got them. Each such entry names the segment of the value that it replaced.
   */
  async #undoLateChanges(store: AdoptedLog): Promise<void> {
    const log = this.#backup.logs[this.#own]!;
    const isCut = this.#backup.cutMs === undefined ? this.#votes > 0 : this.#serial.size > 0;
    const prefixes = [HINT_PREFIX, ...(isCut ? [DATA_PREFIX, STATE_PREFIX] : [])];
    const late = new Map<string, { readonly key: Uint8Array; readonly from: number | undefined }>();
    for (const segment of await this.#tailOf(log))
      for await (const { key, place, value, replacedIn } of entriesOf(log, segment, prefixes)) {
        const isLate = key[0] === HINT_PREFIX ? !place : place && this.#isCutOff(key, value);
        // The head before may have a lock table, and a partition needs none.
        const from = isHeadKey(key) ? undefined : replacedIn;
        if (isLate === true && !late.has(byteText(key)))
          late.set(byteText(key), { key: copyBytes(key), from });
      }
    const undo = async (key: Uint8Array, value?: Uint8Array): Promise<void> => {
      if (key[0] === HINT_PREFIX ? value : this.#isCutOff(key, await store.get(key)))
        await store.set(key, value);
    };
    const numbers = new Set([...late.values()].map(({ from }) => from));
    for (const segment of (await log.segments()).filter(({ number }) => numbers.has(number))) {
      const earlier = new Map<string, readonly [Uint8Array, Uint8Array]>();
      for await (const { key, place, value } of entriesOf(log, segment, prefixes)) {
        const wanted = place && late.get(byteText(key));
        if (wanted?.from === segment.number && !this.#isCutOff(key, value))
          earlier.set(byteText(key), [wanted.key, copyBytes(value)]);
      }
      for (const [key, value] of earlier.values()) await undo(key, value);
    }
    for (const { key } of late.values()) await undo(key);
  }

  /** Writes the records and receipts of each last decision that this node has not committed. */
  async #completeProposals(store: AdoptedLog): Promise<void> {
    const wanted: (Located & Pick<ActivePartition, 'address'> & { source: number })[] = [];
    for (const { address, history, cut } of this.#partitions.values()) {
      const last = history.standing().filter(({ version }) => cut.completes(version));
      if (last.some(({ source, open }) => source === this.#own && open === undefined)) continue;
      const { source = 0, open } = last.find((vote) => vote.open !== undefined) ?? {};
      if (open !== undefined) wanted.push({ address, source, ...open });
    }
    // A bucket is read from front to back.
    wanted.sort(
      (a, b) =>
        a.source - b.source ||
        a.segment.number - b.segment.number ||
        a.place.position - b.place.position,
    );
    for (const { log, segment, key, place, address } of wanted) {
      const open = decodeOpen(key, await log.read(segment, place.position, place.length));
      if (open === undefined)
        throw new KvError('KV_IO_FAILED', `${log.pathOf(segment)} changed during the restore`);
      await commit(store, address, open.proposal);
    }
  }

  /** Leaves the last decision as this node's only vote, or else takes back its recent votes. */
  async #resetVotes(store: AdoptedLog, { address, history, cut }: ActivePartition): Promise<void> {
    const votes = history.standing();
    const headKey = copyBytes(stateKey(STATE_KIND.head, address));
    const openKey = copyBytes(stateKey(STATE_KIND.open, address));
    const open = decodeOpen(openKey, (await store.get(openKey)) ?? NO_BYTES);
    const last = votes.find(({ version }) => cut.completes(version));
    if (last === undefined) {
      const head = decodeHead(headKey, (await store.get(headKey)) ?? NO_BYTES);
      if ((head?.ballot.ms ?? 0) > this.#settledMs) await store.set(headKey, undefined);
      if ((open?.ballot.ms ?? 0) > this.#settledMs) await store.set(openKey, undefined);
      return;
    }
    // The node that committed this proposal may yet find its part damaged.
    if (open !== undefined && !isAbove(open.proposal.version, last.version)) {
      const isDecided = (vote: RecentVote): boolean =>
        isSame(vote.open === undefined ? vote.version : vote.after, open.proposal.version);
      if (votes.some(isDecided)) await commit(store, address, open.proposal);
    }
    const head = { ballot: votes[0]!.ballot, version: last.version, receipts: [], written: [] };
    await store.set(headKey, encodeHead(headKey, head));
    if (open !== undefined) await store.set(openKey, undefined);
  }
}

const NO_BYTES = new Uint8Array(0);
const HINT_PREFIX = HINT_KEYS.gte[0]!;

function nameOf({ namespace, partition }: PartitionAddress): string {
  return `${namespace} ${byteText(partition)}`;
}

function kindOf({ kind }: StateKey): 'head' | 'open' {
  return kind === STATE_KIND.head ? 'head' : 'open';
}

function isHeadKey(key: Uint8Array): boolean {
  return key[0] === STATE_PREFIX && key[1] === STATE_KIND.head;
}

/** Returns the version of an intact record, receipt or head. */
function versionOf(key: Uint8Array, value: Uint8Array): Version | undefined {
  if (isHeadKey(key)) return decodeHead(key, value)?.version;
  if (isReceiptKey(key)) return decodeReceipt(key, value)?.version;
  const record = isDataKey(key) ? decodeRecord(key, value) : undefined;
  return typeof record === 'object' ? record.version : undefined;
}

/** Removes the open proposals and the heads with a lock table. The cut has all that they could add. */
async function dropUnfinished(store: AdoptedLog): Promise<void> {
  for await (const { key } of await store.iterate(OPEN_KEYS)) await store.set(key, undefined);
  for await (const { key } of await store.iterate(PENDING_KEYS)) {
    const address = decodeStateKey(key);
    if (address !== undefined) await store.set(stateKey(STATE_KIND.head, address), undefined);
    await store.set(key, undefined);
  }
}

async function commit(
  store: AdoptedLog,
  address: PartitionAddress,
  { records, receipts }: Proposal,
): Promise<void> {
  const { namespace, token } = address;
  for (const receipt of receipts) {
    const key = copyBytes(stateKey(STATE_KIND.receipt, address, receipt.id));
    const before = decodeReceipt(key, (await store.get(key)) ?? NO_BYTES);
    if (isAbove(receipt.version, before?.version))
      await store.set(key, encodeReceipt(key, receipt));
  }
  for (const { key, value } of records) {
    const dataKey = encodeDataKey({ namespace, token, key });
    const held = await store.get(dataKey);
    const before = held && decodeRecord(dataKey, held);
    // A corrupt record may be the newer one, and is healed from the other replicas.
    if (typeof before !== 'string' && isAbove(versionOfRecord(value), before?.version))
      await store.set(dataKey, value);
  }
}

/** Returns the clock ceiling at the start of a segment, which its first frame repeats. */
async function firstCeilingMs(log: BackupLog, segment: SegmentName): Promise<number> {
  for await (const { frame } of framesOf(log, segment))
    return [...frameEntries(frame)].reduce((ms, one) => ceilingOf(one.operation) ?? ms, 0);
  return 0;
}

/** Yields the puts and removals of the keys with these first bytes. A removal has no place. Records need the Paxos state too. */
async function* entriesOf(log: BackupLog, segment: SegmentName, prefixes: readonly number[]) {
  const shared = new SharedValues();
  for await (const { frame, reader } of framesOf(log, segment))
    for (const cursor = new DirectoryCursor(frame); cursor.next();) {
      if (!prefixes.includes(frame.directory[cursor.keyStart]!)) continue;
      const { operation, place, replaced } = cursor.entry();
      if (operation.kind !== 'put' && operation.kind !== 'remove') continue;
      const { key } = operation;
      let value: Uint8Array = NO_BYTES;
      if (place === undefined) shared.remove(key);
      else if (isShared(frame, place)) value = shared.valueOf(key, place);
      else {
        value = plainValue(key, await reader.bytes(place.position, place.length), place);
        shared.put(key, place, value);
      }
      yield { key, place, value, replacedIn: replaced.segment };
    }
}
