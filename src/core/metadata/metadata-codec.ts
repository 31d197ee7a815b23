import { utf8Encode } from '../../stdx/bytes.js';
import { unreachable } from '../../stdx/unreachable.js';
import {
  BACKUP_KINDS,
  isBackupKind,
  readBackupChange,
  readScheduleState,
} from '../backup/schedule-json.js';
import { KvError } from '../errors.js';
import type { AcceptorState } from '../paxos/acceptor.js';
import type { Ballot } from '../paxos/ballot.js';
import {
  isPlanKind,
  PLAN_KINDS,
  readEndedPlan,
  readRecovery,
  readPlan,
  readPlannedChange,
  readPlanEntry,
} from '../rebalance/plan-json.js';
import {
  isSecurityKind,
  readAuthor,
  readSecurity,
  readSecurityChange,
  SECURITY_KINDS,
} from '../security/security-json.js';
import { SECURITY_STAGES } from '../security/security-state.js';
import { DEFAULT_SETTINGS, type ClusterSettings } from '../settings.js';
import { canonicalJson } from './canonical-json.js';
import {
  METADATA_FORMAT,
  NAMESPACE_MODES,
  type ClusterMetadata,
  type Member,
  type MetadataChange,
  type MetadataEntry,
  type Namespace,
  type NamespaceDefaults,
  type NamespaceRestore,
  type NamespaceSpec,
  type NodeDescriptor,
} from './cluster-metadata.js';
import { JsonReader } from './json-reader.js';
import { formatOfEntry } from './metadata-format.js';
import { readIds, readNode, readNodeFields, NODE_FIELDS, readTokens } from './node-json.js';

/** Encodes an entry for disk and wire as canonical JSON, so that equal entries have equal bytes. */
export function encodeEntry(entry: MetadataEntry): Uint8Array {
  return utf8Encode(canonicalJson({ format: formatOfEntry(entry), entry }));
}

/** @throws KvError KV_FORMAT_UNKNOWN */
export function decodeEntry(bytes: Uint8Array): MetadataEntry {
  return readEntry(body(bytes, 'metadata entry', 'entry'));
}

/** Encodes the full metadata state. */
export function encodeSnapshot(state: ClusterMetadata): Uint8Array {
  return utf8Encode(canonicalJson({ format: state.minFormat, snapshot: state }));
}

/** @throws KvError KV_FORMAT_UNKNOWN */
export function decodeSnapshot(bytes: Uint8Array): ClusterMetadata {
  return readState(body(bytes, 'metadata snapshot', 'snapshot'));
}

/** Encodes a node descriptor for a join request. */
export function encodeDescriptor(member: NodeDescriptor): Uint8Array {
  return utf8Encode(canonicalJson({ format: 1, member }));
}

/** @throws KvError KV_FORMAT_UNKNOWN */
export function decodeDescriptor(bytes: Uint8Array): NodeDescriptor {
  return readNode(body(bytes, 'node descriptor', 'member'));
}

/** Encodes the state that a voter must persist for an undecided epoch. */
export function encodeAcceptor(state: AcceptorState): Uint8Array {
  const format = state.accepted === undefined ? 1 : formatOfEntry(state.accepted.entry);
  return utf8Encode(canonicalJson({ format, acceptor: state }));
}

/** @throws KvError KV_FORMAT_UNKNOWN */
export function decodeAcceptor(bytes: Uint8Array): AcceptorState {
  const { promised, accepted } = body(bytes, 'acceptor state', 'acceptor').object([
    'promised',
    'accepted',
  ]);
  return {
    promised: promised.optional(readBallot),
    accepted: accepted.optional((reader) => {
      const { ballot, entry } = reader.object(['ballot', 'entry']);
      return { ballot: readBallot(ballot), entry: readEntry(entry) };
    }),
  };
}

/** Checks that the format is supported and returns the top-level member `name`. */
function body(bytes: Uint8Array, what: string, name: string): JsonReader {
  const reader = JsonReader.parse(bytes, what);
  // Check the format first. Otherwise the strict reader would report a newer format as an unknown
  // field.
  const format = reader.field('format').count();
  if (format < 1 || format > METADATA_FORMAT)
    throw new KvError(
      'KV_FORMAT_UNKNOWN',
      `the ${what} has format ${format}, but this version of kv supports 1 to ${METADATA_FORMAT}`,
    );
  const fields = reader.object(['format', name]);
  const member = fields[name];
  if (member === undefined) throw new KvError('KV_FORMAT_UNKNOWN', `the ${what} is empty`);
  return member;
}

function readBallot(reader: JsonReader): Ballot {
  const { round, nodeId } = reader.object(['round', 'nodeId']);
  return { round: round.count(), nodeId: nodeId.text() };
}

function readEntry(reader: JsonReader): MetadataEntry {
  const { epoch, id, change, by, atMs } = reader.object(['epoch', 'id', 'change', 'by', 'atMs']);
  const origin = atMs.optional((time) => ({ atMs: time.count(), by: by.optional(readAuthor) }));
  return { epoch: epoch.count(), id: id.text(), change: readChange(change), ...origin };
}

const KINDS = [
  'init',
  'join',
  'update',
  'remove',
  'voters',
  'await-nodes',
  'open',
  'create-namespace',
  'alter-namespace',
  'drop-namespace',
  'set-restore',
  ...PLAN_KINDS,
  ...SECURITY_KINDS,
  ...BACKUP_KINDS,
] as const;

function readChange(reader: JsonReader): MetadataChange {
  const kind = reader.field('kind').oneOf(KINDS);
  if (isPlanKind(kind)) return readPlanEntry(kind, reader);
  if (isSecurityKind(kind)) return readSecurityChange(kind, reader);
  if (isBackupKind(kind)) return readBackupChange(kind, reader);
  switch (kind) {
    case 'init':
      return readInit(reader);
    case 'join': {
      const { member, tokens } = reader.object(['kind', 'member', 'tokens']);
      return { kind, member: readNode(member), tokens: readTokens(tokens) };
    }
    case 'update':
      return { kind, member: readNode(reader.object(['kind', 'member']).member) };
    case 'remove':
      return { kind, nodeId: reader.object(['kind', 'nodeId']).nodeId.text() };
    case 'voters':
      return { kind, voters: readIds(reader.object(['kind', 'voters']).voters) };
    case 'await-nodes':
      return { kind, count: reader.object(['kind', 'count']).count.count() };
    case 'open':
      reader.object(['kind']);
      return { kind };
    case 'create-namespace': {
      const { namespace } = reader.object(['kind', 'namespace']);
      return { kind, namespace: readSpec(namespace.object(SPEC_FIELDS)) };
    }
    case 'alter-namespace': {
      const fields = reader.object(['kind', 'id', 'defaultTtlMs', 'defaultLevel']);
      return { kind, id: fields.id.count(), ...readDefaults(fields) };
    }
    case 'drop-namespace':
      return { kind, id: reader.object(['kind', 'id']).id.count() };
    case 'set-restore': {
      const { namespaceIds, restore } = reader.object(['kind', 'namespaceIds', 'restore']);
      const ids = namespaceIds.list((item) => item.count());
      return { kind, namespaceIds: ids, restore: restore.optional(readRestore) };
    }
    default:
      return unreachable(kind);
  }
}

function readInit(reader: JsonReader): MetadataChange {
  const fields = reader.object([
    'kind',
    'clusterId',
    'clusterName',
    'settings',
    'member',
    'tokens',
    'stage',
    'initialNodes',
  ]);
  return {
    kind: 'init',
    clusterId: fields.clusterId.text(),
    clusterName: fields.clusterName.text(),
    settings: readSettings(fields.settings),
    member: readNode(fields.member),
    tokens: readTokens(fields.tokens),
    ...fields.initialNodes.optional((item) => ({ initialNodes: item.count() })),
    ...fields.stage.optional((item) => ({ stage: item.oneOf(SECURITY_STAGES) })),
  };
}

function readMember(reader: JsonReader): Member {
  const fields = reader.object([...NODE_FIELDS, 'state', 'tokens', 'joinedEpoch', 'isForgotten']);
  return {
    ...readNodeFields(fields),
    state: fields.state.oneOf(['joining', 'normal', 'leaving', 'removed']),
    tokens: readTokens(fields.tokens),
    joinedEpoch: fields.joinedEpoch.count(),
    ...fields.isForgotten.optional((item) => ({ isForgotten: item.flag() })),
  };
}

function readSettings(reader: JsonReader): ClusterSettings {
  const fields = reader.object([
    'valueBytesMax',
    'defaultReplicationFactor',
    'clockSkewMaxMs',
    'clockSkewWarnMs',
    'hintWindowMs',
    'hintTargetBytes',
    'hintTotalBytes',
    'graceMs',
  ]);
  return {
    valueBytesMax: fields.valueBytesMax.count(),
    defaultReplicationFactor: fields.defaultReplicationFactor.count(),
    clockSkewMaxMs: fields.clockSkewMaxMs.count(),
    clockSkewWarnMs: fields.clockSkewWarnMs.count(),
    hintWindowMs: fields.hintWindowMs.count(),
    // Logs created by older releases lack these settings.
    hintTargetBytes:
      fields.hintTargetBytes.optional((item) => item.count()) ?? DEFAULT_SETTINGS.hintTargetBytes,
    hintTotalBytes:
      fields.hintTotalBytes.optional((item) => item.count()) ?? DEFAULT_SETTINGS.hintTotalBytes,
    graceMs: fields.graceMs.count(),
  };
}

const SPEC_FIELDS = [
  'name',
  'mode',
  'home',
  'replication',
  'defaultTtlMs',
  'defaultLevel',
] as const;

type SpecFields = Readonly<Record<(typeof SPEC_FIELDS)[number], JsonReader>>;

function readNamespace(reader: JsonReader): Namespace {
  const fields = reader.object(['id', 'restore', ...SPEC_FIELDS]);
  const restore = fields.restore.optional((item) => ({ restore: readRestore(item) }));
  return { id: fields.id.count(), ...readSpec(fields), ...restore };
}

function readRestore(reader: JsonReader): NamespaceRestore {
  const fields = reader.object(['backup', 'version', 'workers', 'missing']);
  return {
    backup: fields.backup.text(),
    version: fields.version.text(),
    workers: fields.workers.count(),
    missing: fields.missing.list((item) => item.count()),
  };
}

function readSpec(fields: SpecFields): NamespaceSpec {
  const home = fields.home.optional((item) => item.text());
  return {
    name: fields.name.text(),
    mode: fields.mode.oneOf(NAMESPACE_MODES),
    ...(home === undefined ? {} : { home }),
    replication: fields.replication.optional((item) => item.map((copies) => copies.count())),
    ...readDefaults(fields),
  };
}

function readDefaults(
  fields: Pick<SpecFields, 'defaultTtlMs' | 'defaultLevel'>,
): NamespaceDefaults {
  return {
    defaultTtlMs: fields.defaultTtlMs.optional((item) => item.count()),
    defaultLevel: fields.defaultLevel.text(),
  };
}

function readState(reader: JsonReader): ClusterMetadata {
  const fields = reader.object([
    'epoch',
    'clusterId',
    'clusterName',
    'minFormat',
    'members',
    'voters',
    'opened',
    'initialNodes',
    'settings',
    'namespaces',
    'placementEpoch',
    'staged',
    'plan',
    'ended',
    'streamBytesPerSecond',
    'maintenance',
    'recoveries',
    'security',
    'backup',
  ]);
  const staged = fields.staged.optional((item) => item.list(readPlannedChange));
  const plan = fields.plan.optional(readPlan);
  const ended = fields.ended.optional((item) => item.list(readEndedPlan));
  const recoveries = fields.recoveries.optional((item) => item.list(readRecovery));
  const maintenance = fields.maintenance.optional(readIds);
  const streamBytesPerSecond = fields.streamBytesPerSecond.optional((item) => item.count());
  return {
    epoch: fields.epoch.count(),
    clusterId: fields.clusterId.text(),
    clusterName: fields.clusterName.text(),
    minFormat: fields.minFormat.count(),
    members: fields.members.list(readMember),
    voters: readIds(fields.voters),
    opened: fields.opened.flag(),
    settings: readSettings(fields.settings),
    namespaces: fields.namespaces.list(readNamespace),
    placementEpoch: fields.placementEpoch.count(),
    ...(staged === undefined ? {} : { staged }),
    ...(plan === undefined ? {} : { plan }),
    ...(ended === undefined ? {} : { ended }),
    ...(recoveries === undefined ? {} : { recoveries }),
    ...(maintenance === undefined ? {} : { maintenance }),
    ...(streamBytesPerSecond === undefined ? {} : { streamBytesPerSecond }),
    ...fields.initialNodes.optional((item) => ({ initialNodes: item.count() })),
    ...fields.backup.optional((item) => ({ backup: readScheduleState(item) })),
    ...fields.security.optional((item) => ({ security: readSecurity(item) })),
  };
}
