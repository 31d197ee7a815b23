import { unreachable } from '../../stdx/unreachable.js';
import { noteDropped } from '../backup/history.js';
import { changeSchedule } from '../backup/schedule.js';
import { BACKUP_KINDS } from '../backup/schedule-json.js';
import { KvError } from '../errors.js';
import { followFeeds, recordHandover } from '../feed/feed-state.js';
import { alterAndBegin, removeDc } from '../rebalance/dc-entries.js';
import { forgetMembers, revisePlan } from '../rebalance/forget-entries.js';
import { changeHealing } from '../rebalance/healing.js';
import { restoreNames, withAlias } from '../rebalance/in-place.js';
import { interruptPlan } from '../rebalance/interrupt-plan.js';
import {
  beginPlan,
  discardStaged,
  limitStreams,
  pausePlan,
  stageJoin,
  stageLeave,
  stageRacks,
  stageRebalance,
  stageReplication,
  stepPlan,
} from '../rebalance/plan-entries.js';
import { changeSecurity, revokeRemoved } from '../security/security-changes.js';
import { isSecurityChange, SECURITY_KINDS } from '../security/security-json.js';
import { securityOf, type SecurityChange } from '../security/security-state.js';
import type {
  ChangeOf,
  ClusterMetadata,
  MetadataChange,
  MetadataEntry,
  NodeId,
} from './cluster-metadata.js';
import { awaitNodes, openCluster } from './initial-nodes.js';
import {
  checkJoiner,
  joinAtOnce,
  maintainMember,
  removeMember,
  requireMember,
  updateMember,
} from './member-changes.js';
import { memberOf } from './member-of.js';
import { checkDescriptor, checkId, checkName, checkTokens } from './member-rules.js';
import { formatOf, formatOfEntry } from './metadata-format.js';
import {
  setSettings,
  alterNamespace,
  createNamespace,
  DEFAULT_NAMESPACE,
  dropNamespace,
  setRestore,
} from './namespaces.js';

/** The change kinds that this release can apply. Any other kind must stop the node. */
const KINDS: ReadonlySet<string> = new Set([
  'init',
  'join',
  'update',
  'remove',
  'voters',
  'await-nodes',
  'open',
  'set-settings',
  'create-namespace',
  'alter-namespace',
  'drop-namespace',
  'hand-over-notes',
  'set-restore',
  'stage-join',
  'stage-leave',
  'stage-replication',
  'stage-rebalance',
  'stage-racks',
  'discard',
  'begin-plan',
  'alter-and-begin',
  'remove-dc',
  'interrupt-plan',
  'step-plan',
  'pause-plan',
  'forget',
  'revise-plan',
  'limit-streams',
  'set-healing',
  'begin-healing',
  'end-healing',
  'maintain',
  'recover',
  ...SECURITY_KINDS,
  ...BACKUP_KINDS,
] satisfies MetadataChange['kind'][]);

/**
 * Returns the state after an entry, as a pure function of the previous state and the entry.
 * Proposers call it before proposing and voters before accepting, so a decided entry always
 * applies.
 * @throws KvError KV_FORMAT_UNKNOWN for an unknown kind, otherwise the reason for rejecting the
 * entry
 */
export function applyEntry(
  state: ClusterMetadata | undefined,
  entry: MetadataEntry,
): ClusterMetadata {
  return nextState(state, entry);
}

function nextState(state: ClusterMetadata | undefined, entry: MetadataEntry): ClusterMetadata {
  checkId('entry id', entry.id);
  const { change, epoch } = entry;
  if (!KINDS.has(change.kind)) throw unknownKind(change.kind, epoch);
  if (epoch !== (state?.epoch ?? 0) + 1)
    throw new KvError(
      'KV_EPOCH_CHANGED',
      `an entry for epoch ${epoch} does not follow epoch ${state?.epoch ?? 0}`,
    );
  if (change.kind === 'init') return init(state, change);
  if (state === undefined)
    throw new KvError('KV_NOT_READY', 'this node does not belong to a cluster yet');
  const minFormat = Math.max(state.minFormat, formatOfEntry(entry));
  if (change.kind === 'set-settings')
    return { ...setSettings(state, change.settings), epoch, minFormat };
  if (change.kind === 'recover')
    return { ...recoverVoters(state, change, entry), epoch, minFormat };
  const changed = isSecurityChange(change)
    ? { ...state, security: changeSecurity(state, change) }
    : applyChange(state, change);
  const next = followFeeds(state, { ...restoreNames(changed), epoch, minFormat });
  if (entry.atMs === undefined) return next;
  return noteDropped(state, revokeRemoved(state, next, entry.atMs), entry.atMs);
}

function applyChange(
  state: ClusterMetadata,
  change: Exclude<MetadataChange, { kind: 'init' | 'recover' | 'set-settings' } | SecurityChange>,
): ClusterMetadata {
  switch (change.kind) {
    case 'join':
      return joinAtOnce(state, change);
    case 'update':
      return updateMember(state, change.member);
    case 'remove':
      return removeMember(state, change.nodeId);
    case 'voters':
      return replaceVoters(state, change.voters);
    case 'await-nodes':
      return awaitNodes(state, change.count);
    case 'open':
      return openCluster(state);
    case 'create-namespace':
    case 'alter-namespace':
    case 'drop-namespace':
      return changeNamespace(state, change);
    case 'hand-over-notes':
      return recordHandover(state, change);
    case 'set-restore':
      return setRestore(state, change);
    case 'stage-join':
      return stageJoiner(state, change);
    case 'stage-leave':
      return stageLeave(state, requireMember(state, change.nodeId), change);
    case 'stage-replication':
      return stageReplication(state, change);
    case 'stage-rebalance':
      return stageRebalance(state, change);
    case 'stage-racks':
      return stageRacks(state, change);
    case 'discard':
      return discardStaged(state, change.nodeId);
    case 'begin-plan':
      return beginPlan(state);
    case 'alter-and-begin':
      return alterAndBegin(state, change);
    case 'remove-dc':
      return removeDc(state, change);
    case 'interrupt-plan':
      return interruptPlan(state, change);
    case 'step-plan':
      return stepPlan(state, change);
    case 'pause-plan':
      return pausePlan(state, change);
    case 'forget':
      return forgetMembers(state, change);
    case 'revise-plan':
      return revisePlan(state, change);
    case 'maintain':
      return maintainMember(state, change);
    case 'limit-streams':
      return limitStreams(state, change);
    case 'set-healing':
    case 'begin-healing':
    case 'end-healing':
      return changeHealing(state, change);
    case 'schedule-backups':
    case 'begin-backup':
    case 'finish-backup':
    case 'fail-backup':
      return { ...state, backup: changeSchedule(state.backup, change) };
    default:
      return unreachable(change);
  }
}

function changeNamespace(
  state: ClusterMetadata,
  change: ChangeOf<'create-namespace' | 'alter-namespace' | 'drop-namespace'>,
): ClusterMetadata {
  if (change.kind === 'create-namespace') return createNamespace(state, change.namespace);
  if (change.kind === 'alter-namespace') return alterNamespace(state, change);
  return dropNamespace(state, change.id);
}

function stageJoiner(state: ClusterMetadata, change: ChangeOf<'stage-join'>): ClusterMetadata {
  // A node that is staged again may take a different position, so discard its earlier change.
  const isWaiting = memberOf(state, change.member.nodeId)?.state === 'joining';
  const without = isWaiting ? discardStaged(state, change.member.nodeId) : state;
  const { replaces, alias } = change;
  const freed =
    replaces === undefined || alias === undefined ? without : withAlias(without, replaces, alias);
  checkJoiner(freed, change.member);
  return stageJoin(freed, change);
}

function init(state: ClusterMetadata | undefined, change: ChangeOf<'init'>): ClusterMetadata {
  if (state !== undefined)
    throw new KvError(
      'KV_ALREADY_INITIALIZED',
      `cluster ${state.clusterName} is already initialised`,
    );
  checkId('cluster id', change.clusterId);
  checkName('cluster name', change.clusterName);
  checkDescriptor(change.member);
  checkTokens(change.tokens, []);
  const { stage, initialNodes } = change;
  const created: ClusterMetadata = {
    epoch: 1,
    clusterId: change.clusterId,
    clusterName: change.clusterName,
    minFormat: formatOf(change),
    members: [{ ...change.member, state: 'normal', tokens: change.tokens, joinedEpoch: 1 }],
    voters: [change.member.nodeId],
    opened: false,
    settings: change.settings,
    namespaces: [DEFAULT_NAMESPACE],
    placementEpoch: 1,
    ...(stage === undefined ? {} : { security: { ...securityOf(undefined), stage } }),
  };
  return initialNodes === undefined ? created : awaitNodes(created, initialNodes);
}

function unknownKind(kind: string, epoch: number): KvError {
  return new KvError(
    'KV_FORMAT_UNKNOWN',
    `metadata entry ${epoch} has kind ${JSON.stringify(kind)}, which this version of kv does not support`,
  );
}

/**
 * Recoveries retained in the metadata. A node that knows only earlier ones and missed this many
 * must be replaced.
 */
const RECOVERIES_KEPT = 8;

/**
 * Installs the voters chosen in an operator's recovery from a lost majority.
 * @throws KvError KV_CONFIG_INVALID
 */
function recoverVoters(
  state: ClusterMetadata,
  { voters }: ChangeOf<'recover'>,
  { epoch, id }: Pick<MetadataEntry, 'epoch' | 'id'>,
): ClusterMetadata {
  for (const voter of voters) requireMember(state, voter);
  if (voters.length === 0 || new Set(voters).size < voters.length)
    throw new KvError('KV_CONFIG_INVALID', 'the voter list must not be empty or have duplicates');
  const recoveries = [...(state.recoveries ?? []), { epoch, id }].slice(-RECOVERIES_KEPT);
  return { ...state, voters: [...voters].sort(), recoveries };
}

/**
 * Changes the voters, adding at most one and removing at most one. A new voter must be working
 * before the next change relies on it.
 */
function replaceVoters(state: ClusterMetadata, voters: readonly NodeId[]): ClusterMetadata {
  const bad = (why: string): KvError =>
    new KvError('KV_CONFIG_INVALID', `the new voter list ${why}`);
  if (voters.length === 0) throw bad('is empty');
  if (new Set(voters).size !== voters.length) throw bad('names a node twice');
  const added = voters.filter((id) => !state.voters.includes(id));
  const left = state.voters.filter((id) => !voters.includes(id));
  if (added.length > 1 || left.length > 1) throw bad('adds or removes more than one node');
  if (added.length + left.length === 0) throw bad('is unchanged');
  if (added.some((id) => memberOf(state, id)?.state !== 'normal'))
    throw bad('includes a node that is not a normal member');
  return { ...state, voters };
}
