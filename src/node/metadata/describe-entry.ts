import { restartId, restartRecordOf } from '../../core/metadata/restart-lease.js';
import { hasLimits, limitsText } from '../../core/rate-limit.js';
import { restoreText } from '../../core/backup/restore-state.js';
import { describeBackupChange } from '../../core/backup/schedule.js';
import { LIMITS } from '../../core/limits.js';
import type {
  ChangeOf,
  ClusterMetadata,
  MetadataEntry,
  NodeId,
} from '../../core/metadata/cluster-metadata.js';
import { describeSettings } from '../../core/metadata/setting-changes.js';
import { describePlan, describeStep } from '../../core/rebalance/describe-plan.js';
import { describeHealing } from '../../core/rebalance/healing.js';
import { isSecurityChange } from '../../core/security/security-json.js';
import type { SecurityChange } from '../../core/security/security-state.js';
import type { NewEvent } from '../../core/views/event-views.js';
import { formatAddress } from '../../stdx/address.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatSize } from '../../stdx/size.js';
import { unreachable } from '../../stdx/unreachable.js';
import { countOf, namesText } from '../../stdx/wording.js';

const PLAN_CHANGES: readonly MetadataEntry['change']['kind'][] = [
  'begin-plan',
  'alter-and-begin',
  'interrupt-plan',
  'step-plan',
  'pause-plan',
  'forget',
  'revise-plan',
];

/** Returns the event for an entry, given the text from `describeChange`. */
export function entryEvent(entry: MetadataEntry, text: string): NewEvent {
  const { epoch, by } = entry;
  const author = by && ` (by ${by.user ?? 'an anonymous client'} from ${by.address})`;
  const message = `epoch ${epoch}: ${text}${author ?? ''}`;
  const reason = PLAN_CHANGES.includes(entry.change.kind) ? 'plan' : 'entry';
  return { kind: 'metadata', severity: 'info', reason, message };
}

/** Returns the one event for the entries that a node has missed while it was away. */
export function missedEvent(from: number, to: number): NewEvent {
  const epochs = from === to ? `epoch ${to}` : `epochs ${from} to ${to}`;
  const message = `caught up with ${epochs}, decided earlier`;
  return { kind: 'metadata', severity: 'info', message };
}

/** Marks the text of a missed entry. Only entries of metadata format 6 or later have a time. */
export function earlierText({ atMs }: MetadataEntry, text: string, nowMs: number): string {
  const age = atMs !== undefined && atMs < nowMs ? `${formatDuration(nowMs - atMs)} ` : '';
  return `decided ${age}earlier: ${text}`;
}

/**
 * Returns the events for an entry that changes the lock of a rolling restart, or undefined for any
 * other entry. They speak of the restart, and the renewals of its lease have none.
 */
export function restartEvents(
  entry: MetadataEntry,
  before: ClusterMetadata | undefined,
): readonly NewEvent[] | undefined {
  const { change } = entry;
  const known = before?.namespaces ?? [];
  const isOld = change.kind === 'alter-namespace' || change.kind === 'drop-namespace';
  const old = isOld ? known.find(({ id }) => id === change.id) : undefined;
  const lock = change.kind === 'create-namespace' ? change.namespace : old;
  const run = lock && restartRecordOf(lock);
  if (lock === undefined || run === undefined) return undefined;
  // A run that continues another creates its lock, and then drops the old one.
  const isShared = known.some(
    (one) => one !== old && restartRecordOf(one)?.sinceMs === run.sinceMs,
  );
  const event = (verb: string) => [entryEvent(entry, `rolling restart ${restartId(run)} ${verb}`)];
  if (change.kind === 'create-namespace') return event(isShared ? 'continues' : 'begins');
  if (change.kind !== 'alter-namespace') return isShared ? [] : event('ends');
  const { phase } = restartRecordOf({ name: lock.name, defaultTtlMs: change.defaultTtlMs }) ?? run;
  return phase === 'running' ? [] : event('is interrupted');
}

/**
 * Describes the entry that led from `before` to `state`, without its epoch and author. Only `before`
 * has the name of a node or namespace that the entry removes.
 */
export function describeChange(
  { change, epoch }: MetadataEntry,
  state: ClusterMetadata,
  before: ClusterMetadata = state,
): string {
  if (isSecurityChange(change)) return describeSecurity(change);
  if (change.kind === 'set-settings') return describeSettings(before.settings, change.settings);
  const { nameOf, namespaceOf } = namesIn(state);
  switch (change.kind) {
    case 'init':
      return `cluster ${change.clusterName} is created by ${change.member.name}`;
    case 'join':
    case 'update':
      return describeMember(change);
    case 'remove':
      return `${namesIn(before).nameOf(change.nodeId)} is removed`;
    case 'voters':
      return `the voters are ${change.voters.map(nameOf).join(', ')}`;
    case 'await-nodes':
      return `the cluster accepts writes once it has ${countOf(change.count, 'node')}`;
    case 'open':
      return 'the cluster is open for data: ring changes now require a plan';
    case 'create-namespace':
      return `namespace ${change.namespace.name} is created`;
    case 'alter-namespace':
      return `namespace ${namespaceOf(change.id)} has new defaults${change.compression ? ` (compression ${change.compression})` : ''}${change.changesMs ? ` (changes ${formatDuration(change.changesMs)})` : ''}${hasLimits(change) ? ` and limits: ${limitsText(change)}` : ''}`;
    case 'drop-namespace':
      return `namespace ${namesIn(before).namespaceOf(change.id)} is dropped`;
    case 'hand-over-notes':
      return `${before.members.find((one) => one.joinedEpoch === change.member)?.name ?? 'a node'} has handed over its part of a change feed`;
    case 'set-restore':
      return `the restore of ${change.namespaceIds.map(namespaceOf).join(', ')} is ${change.restore === undefined ? 'abandoned' : restoreText(change.restore)}`;
    case 'stage-join':
    case 'stage-leave':
    case 'stage-replication':
    case 'stage-rebalance':
    case 'stage-racks':
    case 'discard':
      return describeStaging(change, state);
    case 'remove-dc':
      return `data centre ${change.dc} is being ${change.isForgotten ? 'abandoned' : 'retired'}`;
    case 'begin-plan':
    case 'alter-and-begin':
      return `plan ${epoch} starts: ${describePlan(state)}`;
    case 'interrupt-plan':
      return `plan ${change.plan} is interrupted for: ${describePlan(state)}`;
    case 'step-plan':
    case 'pause-plan':
    case 'forget':
    case 'revise-plan':
      return describePlanChange(change, nameOf);
    case 'recover':
      return `recovered from a lost voter majority: the voters are ${change.voters.map(nameOf).join(', ')}`;
    case 'maintain':
      return `${nameOf(change.nodeId)} ${change.on ? 'enters' : 'leaves'} maintenance`;
    case 'limit-streams':
      return `streaming is limited to ${formatSize(change.bytesPerSecond ?? LIMITS.planBytesPerSecond)}/s`;
    case 'set-healing':
    case 'begin-healing':
    case 'end-healing':
      return describeHealing(change, nameOf);
    case 'schedule-backups':
    case 'begin-backup':
    case 'finish-backup':
    case 'fail-backup':
      return describeBackupChange(change, nameOf);
    default:
      return unreachable(change);
  }
}

function namesIn({ members, namespaces }: ClusterMetadata): {
  readonly nameOf: (id: NodeId) => string;
  readonly namespaceOf: (id: number) => string;
} {
  return {
    nameOf: (id) => members.find((member) => member.nodeId === id)?.name ?? id,
    namespaceOf: (id) => namespaces.find((one) => one.id === id)?.name ?? String(id),
  };
}

function describeMember(change: ChangeOf<'join' | 'update'>): string {
  const { name, addresses, release } = change.member;
  if (change.kind === 'join') return `${name} joins with ${change.tokens.length} vnodes`;
  return `${name} is at ${formatAddress({ host: addresses.host, port: addresses.clientPort })}, release ${release}`;
}

function describeStaging(
  change: ChangeOf<
    | 'stage-join'
    | 'stage-leave'
    | 'stage-replication'
    | 'stage-rebalance'
    | 'stage-racks'
    | 'discard'
  >,
  state: ClusterMetadata,
): string {
  const { nameOf, namespaceOf } = namesIn(state);
  switch (change.kind) {
    case 'stage-join':
      return describeStagedJoin(change, nameOf);
    case 'stage-leave':
      return `${nameOf(change.nodeId)} is staged to ${change.isForgotten === true ? 'be forgotten' : change.isDead ? 'be removed' : 'leave'}`;
    case 'stage-replication':
      return `a replication change is staged for namespace ${namespaceOf(change.namespace)}`;
    case 'stage-rebalance':
      return `${change.moves.length} vnodes are staged to move`;
    case 'stage-racks':
      return 'a change of racks is staged';
    case 'discard':
      return 'the staged changes are discarded';
    default:
      return unreachable(change);
  }
}

function describeStagedJoin(
  { member, tokens, replaces }: ChangeOf<'stage-join'>,
  nameOf: (nodeId: string) => string,
): string {
  const instead = replaces === undefined ? '' : ` in place of ${nameOf(replaces)}`;
  return `${member.name} is staged to join${instead} with ${tokens.length} vnodes`;
}

function describePlanChange(
  change: ChangeOf<'step-plan' | 'pause-plan' | 'forget' | 'revise-plan'>,
  nameOf: (nodeId: string) => string,
): string {
  switch (change.kind) {
    case 'step-plan':
      return `plan ${change.plan}: ${describeStep(change.to)}`;
    case 'pause-plan': {
      const why =
        change.pausedFor === undefined ? '' : `: joining node ${nameOf(change.pausedFor)} is down`;
      return `plan ${change.plan} ${change.paused ? 'is paused' : 'resumes'}${why}`;
    }
    case 'forget':
      return `plan ${change.plan} is final: it forgets ${namesText(change.nodeIds.map(nameOf))}`;
    case 'revise-plan':
      return `plan ${change.plan} gives the ranges of ${nameOf(change.without)} to other nodes`;
    default:
      return unreachable(change);
  }
}

const EDITS: Readonly<Record<ChangeOf<'put-user'>['edit'], string>> = {
  create: 'is created',
  grant: 'gains a role',
  revoke: 'loses a role',
  password: 'has their password changed',
  disable: 'is disabled',
  enable: 'is enabled',
  recover: 'is recovered through a data directory',
};

/** Describes a security change in one line, without its hashes and secrets. */
function describeSecurity(change: SecurityChange): string {
  switch (change.kind) {
    case 'set-stage':
      return `security is ${change.stage}`;
    case 'set-audit':
      return `data auditing is set to ${change.audit.data}, with ${change.audit.keys} keys`;
    case 'put-user':
      return `user ${change.user.name} ${EDITS[change.edit]}`;
    case 'delete-user':
      return `user ${change.name} is deleted`;
    case 'revoke-certs':
      return `the certificates of ${change.holder} ${change.name} are revoked`;
    default:
      return unreachable(change);
  }
}
