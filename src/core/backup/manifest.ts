import { concatBytes, utf8Encode } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';
import { allSteps, type Steps } from '../../stdx/steps.js';
import { KvError } from '../errors.js';
import { canonicalJson } from '../metadata/canonical-json.js';
import type { ClusterMetadata, NodeId } from '../metadata/cluster-metadata.js';
import {
  count,
  flag,
  JsonReader,
  listOf,
  mapOf,
  objectOf,
  optional,
  orUndefined,
  text,
  unread,
  type Read,
} from '../metadata/json-reader.js';
import { decodeSnapshot, encodeSnapshot } from '../metadata/metadata-codec.js';
import { readPartHistory, type PartHistory } from './history.js';
import { decodeSegmentList, encodeSegmentList, type ListedSegment } from './segment-list.js';

/** The version of the directory layout and the manifest. */
const BACKUP_FORMAT = 1;
const BACKUP_ID = /^\d{8}-\d{6}-[0-9a-f]{4}$/;

const NEWLINE = 0x0a;
const OPEN_BRACE = 0x7b;
/** Precedes the segment list. No text before it can contain this, because JSON escapes quotes. */
const LIST_KEY = utf8Encode(',"segments":');
const LIST_END = '}}\n';
const CHECKSUM_STEP_BYTES = 512 * 1024;

/** A sealed segment of a node's record log. */
export type BackupSegment = ListedSegment;

/** One node's share of a backup. */
export interface PartSummary {
  readonly nodeId: NodeId;
  readonly name: string;
  /** The node's wall time just after it sealed its log. */
  readonly sealedAtMs: number;
  readonly segments: number;
  readonly bytes: number;
  /** Absent before metadata format 12. */
  readonly history?: PartHistory | undefined;
}

/** A member that has no part in a backup. */
export interface AbsentNode {
  readonly nodeId: NodeId;
  readonly name: string;
  /** A sentence that names the node, such as `n3 is down`. */
  readonly reason: string;
}

/** Describes a whole backup. Every part repeats it; if they differ, the one with the fewest parts is the latest. */
export interface BackupSummary {
  /** The UTC start time and four random hex digits, such as `20260301-020000-9f3a`. */
  readonly id: string;
  /** The backup holds the writes acknowledged before this time, and may hold later ones. */
  readonly upToMs: number;
  /**
   * A restore takes the serial records and ids with versions up to this time, which are whole
   * transactions. Absent before metadata format 12. See node/backup/CUT.md.
   */
  readonly cutMs?: number | undefined;
  /** Retention deletes only scheduled backups. */
  readonly isScheduled: boolean;
  /** The namespaces that may be restored. The segments hold the records of all namespaces. */
  readonly namespaces: readonly string[];
  readonly parts: readonly PartSummary[];
  readonly absent: readonly AbsentNode[];
  /**
   * Every part was sealed under this placement. It has the users only if it is encrypted or on
   * request, and the schedule only if that keeps a history.
   */
  readonly metadata: ClusterMetadata;
}

/** Describes one node's part of a backup, and the whole. */
export interface Manifest {
  readonly summary: BackupSummary;
  readonly nodeId: NodeId;
  /** The node's whole log at the seal, and the collected segments that it has kept. Oldest first. */
  readonly segments: readonly BackupSegment[];
}

/** Whether a string has the form of a backup id, which makes it safe in a file name. */
export function isBackupId(id: string): boolean {
  return BACKUP_ID.test(id);
}

/** Returns the summary of a backup that has gone on without these nodes. */
export function withoutNodes(summary: BackupSummary, absent: readonly AbsentNode[]): BackupSummary {
  const owners = new Set(summary.parts.map(({ nodeId }) => nodeId));
  const added = absent.filter(({ nodeId }) => owners.delete(nodeId));
  if (added.length === 0) return summary;
  const parts = summary.parts.filter(({ nodeId }) => owners.has(nodeId));
  return { ...summary, parts, absent: [...summary.absent, ...added] };
}

export const readAbsentNodes: Read<readonly AbsentNode[]> = listOf(
  objectOf({ nodeId: text, name: text, reason: text }),
);

/** What a backup can restore. */
export interface BackupScope {
  readonly namespaces: readonly string[];
  /** Whether these were all the namespaces of the cluster. */
  readonly hasAllNamespaces: boolean;
}

export function scopeOf({ namespaces, metadata }: BackupSummary): BackupScope {
  return { namespaces, hasAllNamespaces: namespaces.length === metadata.namespaces.length };
}

/** Whether a backup can restore these namespaces. An empty list asks for all that existed then. */
export function coversNamespaces(scope: BackupScope, wanted: readonly string[]): boolean {
  if (scope.hasAllNamespaces) return true;
  return wanted.length > 0 && wanted.every((name) => scope.namespaces.includes(name));
}

/** What listing and retention need of a manifest. Its size does not depend on segments or members. */
export interface ManifestHead extends BackupScope {
  readonly id: string;
  readonly nodeId: NodeId;
  readonly upToMs: number;
  readonly isScheduled: boolean;
  /** The number of parts in the backup. */
  readonly parts: number;
  /** For some older backups in the folder, by id: the bytes of this part that they lack. */
  readonly addedBytes: Readonly<Record<string, number>>;
}

/** A manifest that has passed its checksum. Each piece is decoded on request. */
export interface ManifestText {
  readonly head: () => ManifestHead;
  readonly summary: () => BackupSummary;
  readonly segments: () => Steps<readonly BackupSegment[]>;
}

/** Encodes a manifest as three lines of JSON: format, checksum and head; the part; the metadata. */
export function encodeManifest(manifest: Manifest): Uint8Array {
  return allSteps(encodeManifestInSteps(manifest, {}));
}

export function* encodeManifestInSteps(
  { summary, nodeId, segments }: Manifest,
  addedBytes: ManifestHead['addedBytes'],
): Steps<Uint8Array> {
  const { metadata, ...backup } = summary;
  const snapshot = encodeSnapshot(metadata);
  yield;
  const body = concatBytes(
    utf8Encode(canonicalJson({ backup, nodeId }).slice(0, -1)),
    LIST_KEY,
    Uint8Array.of(OPEN_BRACE),
    ...(yield* encodeSegmentList(segments)),
    utf8Encode(LIST_END),
    snapshot,
    Uint8Array.of(NEWLINE),
  );
  const checksum = yield* checksumOf(body);
  const signed = { bodyBytes: body.length, checksum, head: headOf(summary, nodeId, addedBytes) };
  const line = { headChecksum: headChecksumOf(signed), kvBackup: BACKUP_FORMAT, ...signed };
  return concatBytes(utf8Encode(`${canonicalJson(line)}\n`), body);
}

/**
 * @param what names the manifest in errors
 * @throws KvError KV_BACKUP_DAMAGED, KV_FORMAT_UNKNOWN
 */
export function decodeManifest(bytes: Uint8Array, what: string): Manifest {
  const { head, summary, segments } = allSteps(checkManifest(bytes, what));
  return { summary: summary(), nodeId: head().nodeId, segments: allSteps(segments()) };
}

/**
 * Reads the head from the start of a manifest. Returns undefined if the whole file is needed: the
 * first line is longer or has no head, or the file does not have the length that it states.
 * @throws KvError KV_BACKUP_DAMAGED, KV_FORMAT_UNKNOWN
 */
export function decodeManifestHead(
  start: Uint8Array,
  fileBytes: number,
  what: string,
): ManifestHead | undefined {
  const [line] = splitLine(start);
  if (line.length === 0) return undefined;
  const { head, bodyBytes } = readFirstLine(line, what);
  return bodyBytes === fileBytes - line.length ? head : undefined;
}

/**
 * Verifies a manifest's checksums, and returns functions that decode its pieces.
 * @throws KvError KV_BACKUP_DAMAGED, KV_FORMAT_UNKNOWN; so do the functions that it returns
 */
export function* checkManifest(bytes: Uint8Array, what: string): Steps<ManifestText> {
  const [line, body] = splitLine(bytes);
  const { checksum, head } = readFirstLine(line, what);
  if (checksum !== (yield* checksumOf(body)))
    throw new KvError('KV_BACKUP_DAMAGED', `${what} fails its checksum`);
  const [part, snapshot] = splitLine(body);
  const keyAt = listKeyAt(part, what);
  const start = concatBytes(part.subarray(0, keyAt), utf8Encode('}'));
  const fields = (): Readonly<Record<'backup' | 'nodeId', JsonReader>> =>
    JsonReader.parse(start, what).object({ backup: unread, nodeId: unread });
  const summary = (): BackupSummary => ({
    ...readSummary(fields().backup),
    metadata: decodeSnapshot(snapshot),
  });
  return {
    summary,
    head: () => head ?? headWithoutLine(fields(), snapshot, what),
    segments: () =>
      decodeSegmentList(part.subarray(keyAt + LIST_KEY.length + 1, -LIST_END.length), what),
  };
}

function headOf(
  summary: BackupSummary,
  nodeId: NodeId,
  addedBytes: ManifestHead['addedBytes'],
): ManifestHead {
  const { id, upToMs, isScheduled, parts } = summary;
  return { id, nodeId, upToMs, isScheduled, parts: parts.length, addedBytes, ...scopeOf(summary) };
}

/**
 * Builds the head of a manifest from release 0.2.0, which writes none. It only counts the
 * namespaces in the metadata, and does not validate the rest.
 */
function headWithoutLine(
  { backup, nodeId }: Readonly<Record<'backup' | 'nodeId', JsonReader>>,
  snapshot: Uint8Array,
  what: string,
): ManifestHead {
  const countOf = (list: JsonReader): number => list.list(unread).length;
  const namespaces = backup.field('namespaces').list(text);
  const all = JsonReader.parse(snapshot, what).field('snapshot').field('namespaces');
  return {
    id: backup.field('id').text(),
    nodeId: nodeId.text(),
    upToMs: backup.field('upToMs').count(),
    isScheduled: backup.field('isScheduled').flag(),
    parts: countOf(backup.field('parts')),
    addedBytes: {},
    namespaces,
    hasAllNamespaces: namespaces.length === countOf(all),
  };
}

function splitLine(bytes: Uint8Array): readonly [Uint8Array, Uint8Array] {
  const end = bytes.indexOf(NEWLINE) + 1;
  return [bytes.subarray(0, end), bytes.subarray(end)];
}

function listKeyAt(part: Uint8Array, what: string): number {
  for (let at = part.indexOf(OPEN_BRACE); at >= 0; at = part.indexOf(OPEN_BRACE, at + 1)) {
    const keyAt = at - LIST_KEY.length;
    if (LIST_KEY.every((byte, offset) => part[keyAt + offset] === byte)) return keyAt;
  }
  throw new KvError('KV_FORMAT_UNKNOWN', `${what} has no list of segments`);
}

function* checksumOf(body: Uint8Array): Steps<number> {
  let checksum = 0;
  for (let at = 0; at < body.length; at += CHECKSUM_STEP_BYTES) {
    checksum = crc32c(body.subarray(at, at + CHECKSUM_STEP_BYTES), checksum);
    yield;
  }
  return checksum;
}

interface FirstLine {
  readonly checksum: number;
  readonly bodyBytes?: number | undefined;
  readonly head?: ManifestHead | undefined;
}

function headChecksumOf(line: FirstLine): number {
  return crc32c(utf8Encode(canonicalJson(line)));
}

function readFirstLine(bytes: Uint8Array, what: string): FirstLine {
  let format: number;
  let line: FirstLine | undefined;
  let headChecksum: number | undefined;
  try {
    const reader = JsonReader.parse(bytes, what);
    format = reader.field('kvBackup').count();
    if (format === BACKUP_FORMAT) {
      line = reader.pick({
        checksum: count,
        bodyBytes: orUndefined(count),
        head: orUndefined(readHead),
      });
      headChecksum = reader.field('headChecksum').optional(count);
    }
  } catch (cause) {
    throw new KvError('KV_BACKUP_DAMAGED', `${what} does not start like a manifest`, { cause });
  }
  if (line === undefined)
    throw new KvError(
      'KV_FORMAT_UNKNOWN',
      `${what} has backup format ${format}, but this version of kv reads format ${BACKUP_FORMAT}`,
    );
  if ((line.head ?? headChecksum) !== undefined && headChecksum !== headChecksumOf(line))
    throw new KvError('KV_BACKUP_DAMAGED', `${what} fails its checksum`);
  return line;
}

const readHead: Read<ManifestHead> = (reader) =>
  reader.pick({
    id: text,
    nodeId: text,
    upToMs: count,
    isScheduled: flag,
    parts: count,
    addedBytes: mapOf(count),
    namespaces: listOf(text),
    hasAllNamespaces: flag,
  });

const readSummary: Read<Omit<BackupSummary, 'metadata'>> = objectOf({
  id: text,
  upToMs: count,
  cutMs: optional(count),
  isScheduled: flag,
  namespaces: listOf(text),
  parts: listOf(
    objectOf({
      nodeId: text,
      name: text,
      sealedAtMs: count,
      segments: count,
      bytes: count,
      history: optional(readPartHistory),
    }),
  ),
  absent: readAbsentNodes,
});
