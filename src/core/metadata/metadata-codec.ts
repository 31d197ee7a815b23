import { concatBytes, utf8Encode } from '../../stdx/bytes.js';
import { memoize } from '../../stdx/memoize.js';
import { each, Lazy, type Steps } from '../../stdx/steps.js';
import { BACKUP_CHANGES, readScheduleState } from '../backup/schedule-json.js';
import { KvError } from '../errors.js';
import type { AcceptorState } from '../paxos/acceptor.js';
import type { Ballot } from '../paxos/ballot.js';
import {
  PLAN_CHANGES,
  readEndedPlan,
  readPlan,
  readPlannedChange,
} from '../rebalance/plan-json.js';
import { readAuthor, readSecurity, SECURITY_CHANGES } from '../security/security-json.js';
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
  type NamespaceRestore,
  type NodeDescriptor,
} from './cluster-metadata.js';
import {
  count,
  counts,
  flag,
  JsonReader,
  listOf,
  mapOf,
  objectOf,
  oneOf,
  optional,
  orUndefined,
  text,
  unread,
  type Read,
  type Shape,
} from './json-reader.js';
import { formatOfEntry } from './metadata-format.js';
import { STORED_OPTIONS } from './namespace-options.js';
import { readNode, NODE_FIELDS } from './node-json.js';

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
  return snapshotOf(state).get();
}

/**
 * Encodes a state in steps, and only once: a node stores the base of its log, and sends the same
 * bytes to each peer that needs them.
 */
export const snapshotOf = memoize((state: ClusterMetadata) => new Lazy(snapshotBytes(state)));

function* snapshotBytes(state: ClusterMetadata): Steps<Uint8Array> {
  const rest = canonicalJson({ format: state.minFormat, snapshot: { ...state, members: [] } });
  // The members are encoded one by one and spliced in. Keys are sorted, so `minFormat` directly
  // follows the empty list of members.
  const end = rest.indexOf('],"minFormat":');
  const parts = [utf8Encode(rest.slice(0, end))];
  yield* each(state.members, (one, at) =>
    parts.push(utf8Encode((at > 0 ? ',' : '') + canonicalJson(one))),
  );
  return concatBytes(...parts, utf8Encode(rest.slice(end)));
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
  return body(bytes, 'acceptor state', 'acceptor').object({
    promised: orUndefined(readBallot),
    accepted: orUndefined(objectOf({ ballot: readBallot, entry: readEntry })),
  });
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
  reader.object({ format: count, [name]: unread });
  return reader.field(name);
}

const readBallot: Read<Ballot> = objectOf({ round: count, nodeId: text });

const readSettings: Read<ClusterSettings> = objectOf({
  valueBytesMax: count,
  defaultReplicationFactor: count,
  clockSkewMaxMs: count,
  clockSkewWarnMs: count,
  hintWindowMs: count,
  // Logs created by older releases lack these settings.
  hintTargetBytes: (reader) => reader.optional(count) ?? DEFAULT_SETTINGS.hintTargetBytes,
  hintTotalBytes: (reader) => reader.optional(count) ?? DEFAULT_SETTINGS.hintTotalBytes,
  graceMs: count,
  chosen: optional(mapOf((reader) => reader.countOrText())),
  graceChange: optional(objectOf({ atMs: count, formerAgeMs: count })),
  earlyPurgeSinceMs: optional(count),
  finishedFormat: optional(count),
});

const NAMESPACE_SPEC = {
  name: text,
  mode: oneOf(NAMESPACE_MODES),
  home: optional(text),
  replication: orUndefined(mapOf(count)),
  ...STORED_OPTIONS,
};

const readRestore: Read<NamespaceRestore> = objectOf({
  backup: text,
  version: text,
  workers: count,
  missing: counts,
});

const NOTE_ORIGIN = { member: count, chain: count, number: count };

const readFeed = objectOf({
  id: count,
  layouts: listOf(
    objectOf({
      copies: mapOf(count),
      isLocal: flag,
      apart: oneOf(['rack', 'host', 'node']),
      until: count,
    }),
  ),
  handovers: listOf(objectOf(NOTE_ORIGIN)),
  cancelled: listOf(count),
});

/** The fields of each entry kind. */
const CHANGES = {
  init: {
    clusterId: text,
    clusterName: text,
    settings: readSettings,
    member: readNode,
    tokens: counts,
    initialNodes: optional(count),
    stage: optional(oneOf(SECURITY_STAGES)),
  },
  join: { member: readNode, tokens: counts },
  update: { member: readNode },
  remove: { nodeId: text },
  voters: { voters: listOf(text) },
  'await-nodes': { count },
  open: {},
  'set-settings': { settings: readSettings },
  'create-namespace': { namespace: objectOf(NAMESPACE_SPEC) },
  'alter-namespace': { id: count, ...STORED_OPTIONS },
  'drop-namespace': { id: count },
  'hand-over-notes': { feed: count, ...NOTE_ORIGIN },
  'set-restore': { namespaceIds: counts, restore: orUndefined(readRestore) },
  ...PLAN_CHANGES,
  ...SECURITY_CHANGES,
  ...BACKUP_CHANGES,
} satisfies Record<MetadataChange['kind'], Shape>;

const readEntry: Read<MetadataEntry> = objectOf({
  epoch: count,
  id: text,
  change: (reader) => reader.variant(CHANGES),
  atMs: optional(count),
  by: optional(readAuthor),
});

const readMember: Read<Member> = objectOf({
  ...NODE_FIELDS,
  state: oneOf(['joining', 'normal', 'leaving', 'removed']),
  tokens: counts,
  joinedEpoch: count,
  isForgotten: optional(flag),
  isHealed: optional(flag),
  formerName: optional(text),
});

const readNamespace = objectOf({
  id: count,
  ...NAMESPACE_SPEC,
  isDerived: optional(flag),
  restore: optional(readRestore),
  cancelledRestoreMs: optional(count),
  feed: optional(readFeed),
});

const readState: Read<ClusterMetadata> = objectOf({
  epoch: count,
  clusterId: text,
  clusterName: text,
  minFormat: count,
  members: listOf(readMember),
  voters: listOf(text),
  opened: flag,
  settings: readSettings,
  namespaces: listOf(readNamespace),
  placementEpoch: count,
  staged: optional(listOf(readPlannedChange)),
  plan: optional(readPlan),
  ended: optional(listOf(readEndedPlan)),
  recoveries: optional(listOf(objectOf({ epoch: count, id: text }))),
  maintenance: optional(listOf(text)),
  streamBytesPerSecond: optional(count),
  healing: optional(objectOf({ afterMs: count, spared: listOf(text) })),
  initialNodes: optional(count),
  backup: optional(readScheduleState),
  dropped: optional(listOf(objectOf({ namespace: readNamespace, droppedAtMs: count }))),
  security: optional(readSecurity),
});
