import { utf8Decode, utf8Encode } from '../../stdx/bytes.js';
import { crc32c } from '../../stdx/crc32c.js';
import { KvError } from '../errors.js';
import { canonicalJson } from '../metadata/canonical-json.js';
import type { ClusterMetadata, NodeId } from '../metadata/cluster-metadata.js';
import { JsonReader } from '../metadata/json-reader.js';
import { decodeSnapshot, encodeSnapshot } from '../metadata/metadata-codec.js';

/** The version of the directory layout and the manifest. */
const BACKUP_FORMAT = 1;
const BACKUP_ID = /^\d{8}-\d{6}-[0-9a-f]{4}$/;
const NEWLINE = 0x0a;

/** A sealed segment of a node's record log. */
export interface BackupSegment {
  readonly number: number;
  /** The checksum of the segment's salt. */
  readonly seed: number;
  /** Only this many bytes of the file belong to the backup. */
  readonly bytes: number;
}

/** One node's share of a backup. */
export interface PartSummary {
  readonly nodeId: NodeId;
  readonly name: string;
  /** The node's wall time just after it sealed its log. */
  readonly sealedAtMs: number;
  readonly segments: number;
  readonly bytes: number;
}

/** A member that has no part in a backup. */
export interface AbsentNode {
  readonly nodeId: NodeId;
  readonly name: string;
  /** A sentence that names the node, such as `n3 is down`. */
  readonly reason: string;
}

/** Describes a whole backup. Every part repeats it. */
export interface BackupSummary {
  /** The UTC start time and four random hex digits, such as `20260301-020000-9f3a`. */
  readonly id: string;
  /** The backup holds the writes acknowledged before this time, and may hold later ones. */
  readonly upToMs: number;
  /** Retention deletes only scheduled backups. */
  readonly isScheduled: boolean;
  /** The namespaces that may be restored. The segments hold the records of all namespaces. */
  readonly namespaces: readonly string[];
  readonly parts: readonly PartSummary[];
  readonly absent: readonly AbsentNode[];
  /** Every part was sealed under this placement. Users and secrets are left out. */
  readonly metadata: ClusterMetadata;
}

/** Describes one node's part of a backup, and the whole. */
export interface Manifest {
  readonly summary: BackupSummary;
  readonly nodeId: NodeId;
  /** The node's whole log at the seal, oldest first. */
  readonly segments: readonly BackupSegment[];
}

/** Whether the text has the form of a backup id, which makes it safe in a file name. */
export function isBackupId(text: string): boolean {
  return BACKUP_ID.test(text);
}

/** Encodes a manifest as three lines of JSON: format and checksum, the part, and the metadata. */
export function encodeManifest({ summary, nodeId, segments }: Manifest): Uint8Array {
  const { metadata, ...backup } = summary;
  const byNumber = Object.fromEntries(segments.map(({ number, ...rest }) => [number, rest]));
  const part = canonicalJson({ backup, nodeId, segments: byNumber });
  const body = `${part}\n${utf8Decode(encodeSnapshot(metadata))}\n`;
  const head = canonicalJson({ checksum: crc32c(utf8Encode(body)), kvBackup: BACKUP_FORMAT });
  return utf8Encode(`${head}\n${body}`);
}

/**
 * @param what names the manifest in errors
 * @throws KvError KV_BACKUP_DAMAGED, KV_FORMAT_UNKNOWN
 */
export function decodeManifest(bytes: Uint8Array, what: string): Manifest {
  const [head, body] = splitLine(bytes);
  checkHead(head, body, what);
  const [part, snapshot] = splitLine(body);
  const fields = JsonReader.parse(part, what).object(['backup', 'nodeId', 'segments']);
  const byNumber = fields.segments.map((item) => item.object(['seed', 'bytes']));
  return {
    summary: readSummary(fields.backup, decodeSnapshot(snapshot)),
    nodeId: fields.nodeId.text(),
    segments: Object.entries(byNumber).map(([number, segment]) => ({
      number: new JsonReader(Number(number), `a segment number in ${what}`).count(),
      seed: segment.seed.count(),
      bytes: segment.bytes.count(),
    })),
  };
}

function splitLine(bytes: Uint8Array): readonly [Uint8Array, Uint8Array] {
  const end = bytes.indexOf(NEWLINE) + 1;
  return [bytes.subarray(0, end), bytes.subarray(end)];
}

function checkHead(line: Uint8Array, body: Uint8Array, what: string): void {
  let format: number;
  let checksum: number | undefined;
  try {
    const head = JsonReader.parse(line, what);
    format = head.field('kvBackup').count();
    if (format === BACKUP_FORMAT) checksum = head.field('checksum').count();
  } catch (cause) {
    throw new KvError('KV_BACKUP_DAMAGED', `${what} does not start like a manifest`, { cause });
  }
  if (format !== BACKUP_FORMAT)
    throw new KvError(
      'KV_FORMAT_UNKNOWN',
      `${what} has backup format ${format}, but this version of kv reads format ${BACKUP_FORMAT}`,
    );
  if (checksum !== crc32c(body))
    throw new KvError('KV_BACKUP_DAMAGED', `${what} fails its checksum`);
}

function readSummary(reader: JsonReader, metadata: ClusterMetadata): BackupSummary {
  const fields = reader.object(['id', 'upToMs', 'isScheduled', 'namespaces', 'parts', 'absent']);
  return {
    id: fields.id.text(),
    upToMs: fields.upToMs.count(),
    isScheduled: fields.isScheduled.flag(),
    namespaces: fields.namespaces.list((item) => item.text()),
    parts: fields.parts.list(readPart),
    absent: fields.absent.list((item) => {
      const { nodeId, name, reason } = item.object(['nodeId', 'name', 'reason']);
      return { nodeId: nodeId.text(), name: name.text(), reason: reason.text() };
    }),
    metadata,
  };
}

function readPart(reader: JsonReader): PartSummary {
  const fields = reader.object(['nodeId', 'name', 'sealedAtMs', 'segments', 'bytes']);
  return {
    nodeId: fields.nodeId.text(),
    name: fields.name.text(),
    sealedAtMs: fields.sealedAtMs.count(),
    segments: fields.segments.count(),
    bytes: fields.bytes.count(),
  };
}

/** Whether a backup can restore these namespaces. An empty list asks for all that existed then. */
export function coversNamespaces(
  { namespaces, metadata }: BackupSummary,
  wanted: readonly string[],
): boolean {
  if (namespaces.length === metadata.namespaces.length) return true;
  return wanted.length > 0 && wanted.every((name) => namespaces.includes(name));
}
