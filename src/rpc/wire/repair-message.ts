import { emptyLeaves, hashAt, type LeafHashes } from '../../core/hash-tree/leaf-hashes.js';
import type { Span } from '../../core/hash-tree/spans.js';
import type { ListedCopy } from '../../core/repair/compare-copies.js';
import type {
  ClientLoad,
  CutOffRaise,
  ListedReply,
  MonotonicTime,
  RepairRequestBody,
  RepairReply,
  SentCopy,
} from '../../core/repair/repair-messages.js';
import type { SlotRun, ValuedRun } from '../../core/repair/slot-map.js';
import { areSums, SLOT_PARTS, type PartRun } from '../../core/repair/slot-parts.js';
import { SLOT_COUNT } from '../../core/ring/token.js';
import { DATA_KEY_HEADER } from '../../core/version/data-key.js';
import {
  ClientLoad as ClientLoadMessage,
  type ListedCopy as ListedMessage,
  type RepairListed,
  type RepairMend,
  type RepairRequest as RequestMessage,
  type RepairResponse as ResponseMessage,
  type RepairScan,
  type SlotFloor,
  type SlotParts,
  type Slots,
  type SlotSpan,
  type SlotSums,
} from '../../generated/kv/peer/v1/peer.js';
import type { Hash64 } from '../../stdx/hash64.js';
import { unreachable } from '../../stdx/unreachable.js';
import { BadFrame } from './bad-frame.js';
import { required } from './required.js';
import { versionFromBytes, versionToBytes } from './version-bytes.js';
import { wordOf } from './words.js';

const HASH_BYTES = 8;
const NO_BYTES = new Uint8Array(0);
/** Minimum size of a data key: prefix, namespace and token. */
const MIN_DATA_KEY_BYTES = 10;

const contentOf = wordOf('values', 'heads', 'open');

/** Builds the body of a RepairRequest. */
export function repairRequestBody(body: RepairRequestBody): NonNullable<RequestMessage['body']> {
  switch (body.kind) {
    case 'begin':
      return { $case: 'begin', value: body };
    case 'settle': {
      const { watermarks, after, onlyExpired, raise } = body;
      const floors = watermarks.map(watermarkMessage);
      return { $case: 'settle', value: { floors, after, onlyExpired, raise } };
    }
    case 'hashes':
      return { $case: 'hashes', value: { ...body, sumSeed: undefined } };
    case 'sums': {
      const runs = body.slots.map((slot) => ({ from: slot, to: slot + 1 }));
      const sumSeed = hashBytes(Uint32Array.of(body.seed.hi, body.seed.lo));
      return { $case: 'hashes', value: { runs, pieces: runs.length, sumSeed } };
    }
    case 'spans':
      return { $case: 'spans', value: body };
    case 'list':
      return { $case: 'list', value: { range: undefined, more: [], ...body } };
    case 'fetch':
      return { $case: 'fetch', value: body };
    case 'scan':
      return { $case: 'scan', value: { log: undefined, ...body } };
    case 'page':
      return {
        $case: 'page',
        value: { ...body, digestRuns: body.digestRuns ?? [], keys: body.keys ?? [] },
      };
    case 'notes':
      return { $case: 'notes', value: { after: undefined, ...body } };
    case 'inherit': {
      const unplaced = { number: 0, run: 0, atMs: 0, origin: undefined };
      const entries = body.entries.map((entry) => ({ ...unplaced, ...entry }));
      return { $case: 'inherit', value: { feed: body.feed, entries } };
    }
    case 'apply': {
      const drops = body.drops.map(({ dataKey, digest: { version, checksum } }) => ({
        dataKey,
        version: versionToBytes(version),
        checksum,
      }));
      return {
        $case: 'apply',
        value: {
          copies: body.copies,
          drops,
          forwardTo: body.forwardTo ?? [],
          restores: body.restores,
        },
      };
    }
    case 'complete': {
      const { runs, watermarkMs, expiredMs, boot, agoMs } = body;
      return { $case: 'complete', value: { runs, floorMs: watermarkMs, expiredMs, boot, agoMs } };
    }
    case 'mend':
      return {
        $case: 'mend',
        value: {
          runs: body.runs,
          sinceBoot: body.since?.boot,
          sinceMs: body.since?.nowMs ?? 0,
        },
      };
    default:
      return unreachable(body);
  }
}

/** Parses the body of a RepairRequest. @throws BadFrame */
export function repairBodyOf(body: RequestMessage['body']): RepairRequestBody {
  switch (body?.$case) {
    case 'begin':
      return { kind: 'begin', runs: body.value.runs.map(runOf) };
    case 'settle':
      return {
        kind: 'settle',
        watermarks: body.value.floors.map(watermarkOf),
        onlyExpired: body.value.onlyExpired,
        raise: body.value.raise && raiseOf(body.value.raise),
        after: body.value.after,
      };
    case 'hashes': {
      const { runs, pieces, sumSeed } = body.value;
      if (sumSeed === undefined) return { kind: 'hashes', runs: runs.map(runOf), pieces };
      return { kind: 'sums', slots: runs.map(slotOf), seed: seedOf(sumSeed) };
    }
    case 'spans':
      return { kind: 'spans', slot: slotNumberOf(body.value), from: body.value.from };
    case 'list': {
      const { after, parts, range } = body.value;
      const slot = slotNumberOf(body.value);
      const more = body.value.more.map((one) => ({
        slot: slotNumberOf(one),
        parts: one.parts.map(partsOf),
      }));
      const optional = { ...(range && { range }), ...(more.length > 0 && { more }) };
      return { kind: 'list', slot, after, parts: parts.map(partsOf), ...optional };
    }
    case 'fetch':
      return { kind: 'fetch', dataKeys: body.value.dataKeys.map(dataKeyOf) };
    case 'scan':
      return scanOf(body.value);
    case 'apply':
      return applyOf(body.value);
    case 'complete': {
      const { runs, floorMs, ...rest } = body.value;
      return { kind: 'complete', runs: runs.map(runOf), watermarkMs: floorMs, ...rest };
    }
    case 'mend':
      return { kind: 'mend', runs: body.value.runs.map(runOf), since: sinceOf(body.value) };
    case 'page': {
      const { runs, content, keys } = body.value;
      const page = { ...body.value, keys: keys.length === 0 ? undefined : keys.map(dataKeyOf) };
      return { kind: 'page', ...page, runs: runs.map(runOf), content: contentOf(content) };
    }
    case 'notes':
      return { kind: 'notes', ...body.value };
    case 'inherit':
      return { kind: 'inherit', ...body.value };
    case undefined:
      throw new BadFrame('a repair request of an unknown kind');
    default:
      return unreachable(body);
  }
}

function scanOf({ runs, after, pageBytes, log }: RepairScan): RepairRequestBody {
  const scan = { kind: 'scan', runs: runs.map(runOf), after, pageBytes } as const;
  if (log === undefined) return scan;
  const wanted = log.wanted.map((one) => ({ namespace: one.namespace, runs: one.runs.map(runOf) }));
  return { log: { ...log, wanted }, ...scan };
}

function applyOf({
  copies,
  drops,
  forwardTo,
  restores,
}: Extract<RequestMessage['body'], { $case: 'apply' }>['value']): RepairRequestBody {
  return {
    kind: 'apply',
    copies: copies.map(sentOf),
    drops: drops.map(({ dataKey, version, checksum }) => ({
      dataKey: dataKeyOf(dataKey),
      digest: { version: required(versionFromBytes(version)), checksum },
    })),
    forwardTo: forwardTo.length > 0 ? forwardTo : undefined,
    restores,
  };
}

/** Builds the body of a RepairResponse. */
export function repairReplyBody(reply: RepairReply): NonNullable<ResponseMessage['body']> {
  switch (reply.kind) {
    case 'begun':
      return {
        $case: 'begun',
        value: {
          ...reply,
          hasSpans: true,
          floors: reply.watermarks.map(watermarkMessage),
          expired: (reply.expired ?? []).map(watermarkMessage),
        },
      };
    case 'settled':
      return { $case: 'settled', value: reply };
    case 'hashes':
      return {
        $case: 'hashed',
        value: { hashes: hashBytes(reply.hashes), sums: [], records: [...reply.records] },
      };
    case 'spans':
      return { $case: 'spans', value: { spans: reply.spans.map(spanMessage), next: reply.next } };
    case 'sums':
      return {
        $case: 'hashed',
        value: { hashes: NO_BYTES, sums: reply.slots.map(sumsMessage), records: [] },
      };
    case 'listed':
      return { $case: 'listed', value: listingMessage(reply) };
    case 'fetched':
      return { $case: 'fetched', value: { copies: reply.records.map((record) => ({ record })) } };
    case 'scanned': {
      const log = reply.log && { ...reply.log, namespaces: [...reply.log.namespaces] };
      return { $case: 'scanned', value: { ...reply, log, ...loadMessage(reply.clients) } };
    }
    case 'applied':
      return {
        $case: 'applied',
        value: { ...reply, forwarded: reply.forwarded ?? [], ...loadMessage(reply.clients) },
      };
    case 'completed':
      return { $case: 'completed', value: {} };
    case 'paged':
      return {
        $case: 'paged',
        value: { ...reply, omitted: reply.omitted && versionToBytes(reply.omitted) },
      };
    case 'noted': {
      const entries = reply.entries.map((entry) => ({ origin: undefined, ...entry }));
      return { $case: 'noted', value: { ...reply, entries } };
    }
    case 'mended':
      return { $case: 'mended', value: { ...reply, beganMs: [...reply.beganMs] } };
    default:
      return unreachable(reply);
  }
}

/** Parses the body of a RepairResponse. @throws BadFrame */
export function repairReplyOf(body: ResponseMessage['body']): RepairReply {
  switch (body?.$case) {
    case 'begun': {
      const { floors, expired: set, hasSpans: _, ...rest } = body.value;
      const expired = set.length === 0 ? undefined : set.map(watermarkOf);
      return { kind: 'begun', watermarks: floors.map(watermarkOf), expired, ...rest };
    }
    case 'settled':
      return { kind: 'settled', dropped: body.value.dropped, until: body.value.until };
    case 'hashed':
      if (body.value.sums.length > 0) return { kind: 'sums', slots: body.value.sums.map(sumsOf) };
      return { kind: 'hashes', hashes: hashesOf(body.value.hashes), records: body.value.records };
    case 'spans':
      return { kind: 'spans', spans: body.value.spans.map(spanOf), next: body.value.next };
    case 'listed':
      return listingOf(body.value);
    case 'fetched':
      return { kind: 'fetched', records: body.value.copies.map(({ record }) => record) };
    case 'scanned':
      return {
        kind: 'scanned',
        copies: body.value.copies.map(sentOf),
        until: body.value.until,
        clients: loadOf(body.value),
        ...(body.value.log && { log: body.value.log }),
      };
    case 'applied':
      return {
        kind: 'applied',
        queuedBytes: body.value.queuedBytes,
        forwarded: body.value.forwarded.length > 0 ? body.value.forwarded : undefined,
        clients: loadOf(body.value),
      };
    case 'completed':
      return { kind: 'completed' };
    case 'paged': {
      const { omitted } = body.value;
      return {
        kind: 'paged',
        ...body.value,
        omitted: omitted && required(versionFromBytes(omitted)),
      };
    }
    case 'noted':
      return { kind: 'noted', ...body.value, until: required(body.value.until) };
    case 'mended':
      return { kind: 'mended', ...body.value };
    case 'refused':
    case undefined:
      throw new BadFrame('a repair reply of an unknown kind');
    default:
      return unreachable(body);
  }
}

function sinceOf({ sinceBoot: boot, sinceMs: nowMs }: RepairMend): MonotonicTime | undefined {
  return boot === undefined ? undefined : { boot, nowMs };
}

function runOf({ from, to }: Slots): SlotRun {
  if (from >= to || to > SLOT_COUNT) throw new BadFrame('an invalid slot range');
  return { from, to };
}

function slotOf(run: Slots): number {
  const { from, to } = runOf(run);
  if (to !== from + 1) throw new BadFrame('several slots where one was expected');
  return from;
}

function slotNumberOf({ slot }: { readonly slot: number }): number {
  if (slot >= SLOT_COUNT) throw new BadFrame('a slot out of range');
  return slot;
}

function spanMessage({ start, records, hash }: Span): SlotSpan {
  return { start, records, hash: hashBytes(Uint32Array.of(hash.hi, hash.lo)) };
}

function spanOf({ start, records, hash }: SlotSpan): Span {
  if (start.length < DATA_KEY_HEADER || hash.length !== HASH_BYTES)
    throw new BadFrame('an invalid span');
  return { start, records, hash: hashAt(hashesOf(hash), 0) };
}

function partsOf({ from, to }: SlotParts): PartRun {
  if (from >= to || to > SLOT_PARTS) throw new BadFrame('an invalid range of slot parts');
  return { from, to };
}

function seedOf(bytes: Uint8Array): Hash64 {
  if (bytes.length !== HASH_BYTES) throw new BadFrame('a seed that is not 8 bytes long');
  return hashAt(hashesOf(bytes), 0);
}

function sumsMessage(sums: LeafHashes | undefined): SlotSums {
  return { sums: sums === undefined ? undefined : hashBytes(sums) };
}

function sumsOf({ sums: bytes }: SlotSums): LeafHashes | undefined {
  if (bytes === undefined) return undefined;
  const sums = hashesOf(bytes);
  if (!areSums(sums)) throw new BadFrame('sums that do not divide a slot evenly');
  return sums;
}

function watermarkMessage({ from, to, value }: ValuedRun): SlotFloor {
  return { from, to, floorMs: value };
}

function raiseOf({ cutOffs, ...rest }: CutOffRaise): CutOffRaise {
  return { cutOffs: cutOffs.map((run) => ({ ...run, ...runOf(run) })), ...rest };
}

function watermarkOf(watermark: SlotFloor): ValuedRun {
  return { ...runOf(watermark), value: watermark.floorMs };
}

function dataKeyOf(bytes: Uint8Array): Uint8Array {
  if (bytes.length < MIN_DATA_KEY_BYTES) throw new BadFrame('a data key that is too short');
  return bytes;
}

function sentOf({ dataKey, record }: SentCopy): SentCopy {
  return { dataKey: dataKeyOf(dataKey), record };
}

function listingMessage({ copies, more = [], watermarkMs, ...rest }: ListedReply): RepairListed {
  const lists = { copies: copies.map(listedMessage), more: more.map(listingMessage) };
  return { floorMs: watermarkMs, ...lists, ...rest };
}

function listingOf({
  copies,
  unreadable,
  floorMs,
  imageMs,
  until,
  more,
}: RepairListed): ListedReply {
  const own = { copies: copies.map(listedOf), unreadable, watermarkMs: floorMs, imageMs, until };
  return { kind: 'listed', ...own, ...(more.length > 0 && { more: more.map(listingOf) }) };
}

function listedMessage({ dataKey, digest }: ListedCopy): ListedMessage {
  return { ...digest, dataKey, version: versionToBytes(digest.version) };
}

function listedOf({ dataKey, version, ...digest }: ListedMessage): ListedCopy {
  const { checksum, tombstone, expiresAtMs, sizeBytes } = digest;
  return {
    dataKey: dataKeyOf(dataKey),
    digest: {
      version: required(versionFromBytes(version)),
      checksum,
      tombstone,
      expiresAtMs,
      sizeBytes,
    },
  };
}

function hashBytes(hashes: LeafHashes): Uint8Array {
  const bytes = new Uint8Array(hashes.byteLength);
  const view = new DataView(bytes.buffer);
  for (const [i, word] of hashes.entries()) view.setUint32(4 * i, word);
  return bytes;
}

function hashesOf(bytes: Uint8Array): LeafHashes {
  if (bytes.length % HASH_BYTES !== 0) throw new BadFrame('a truncated hash list');
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const hashes = emptyLeaves(bytes.length / HASH_BYTES);
  for (let i = 0; i < hashes.length; i++) hashes[i] = view.getUint32(4 * i);
  return hashes;
}

const clientsMessage = {
  none: ClientLoadMessage.CLIENT_LOAD_NONE,
  served: ClientLoadMessage.CLIENT_LOAD_SERVED,
  late: ClientLoadMessage.CLIENT_LOAD_LATE,
} as const satisfies Record<ClientLoad['state'], ClientLoadMessage>;

interface LoadFields {
  readonly clients: ClientLoadMessage;
  readonly pressure?: number | undefined;
  readonly share?: number | undefined;
}

function loadMessage({ state, pressure, share }: ClientLoad): LoadFields {
  return { clients: clientsMessage[state], pressure, share };
}

/** Parses a client load. It assumes the worst of a missing or unknown value. */
function loadOf({ clients, pressure, share }: LoadFields): ClientLoad {
  const isValid = pressure !== undefined && pressure >= 0 && pressure <= 1;
  if (clients === ClientLoadMessage.CLIENT_LOAD_NONE)
    return { state: 'none', pressure: isValid ? pressure : 0, share };
  const state = clients === ClientLoadMessage.CLIENT_LOAD_SERVED ? 'served' : 'late';
  return { state, pressure: isValid ? pressure : 1, share };
}
