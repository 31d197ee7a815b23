import { usesBucket } from '../backup/backup-spec.js';
import type { MetadataChange, MetadataEntry } from './cluster-metadata.js';
import { formatOfOptions } from './namespace-options.js';

/** The first metadata format that has each kind of change. */
const FORMATS: Readonly<Record<MetadataChange['kind'], number>> = {
  init: 1,
  join: 1,
  update: 1,
  remove: 1,
  voters: 1,
  'await-nodes': 7,
  open: 1,
  'set-settings': 10,
  'create-namespace': 2,
  'alter-namespace': 2,
  'drop-namespace': 2,
  'hand-over-notes': 9,
  'set-restore': 7,
  'stage-join': 3,
  'stage-leave': 3,
  'stage-replication': 3,
  'stage-rebalance': 4,
  'stage-racks': 8,
  discard: 3,
  'begin-plan': 3,
  'step-plan': 3,
  'pause-plan': 3,
  'limit-streams': 4,
  'set-healing': 8,
  'begin-healing': 8,
  'end-healing': 8,
  maintain: 4,
  recover: 4,
  'set-stage': 6,
  'set-audit': 6,
  'put-user': 6,
  'delete-user': 6,
  'revoke-certs': 6,
  'schedule-backups': 6,
  'begin-backup': 6,
  'finish-backup': 6,
  'fail-backup': 6,
  forget: 7,
  'revise-plan': 7,
  'interrupt-plan': 7,
  'alter-and-begin': 7,
  'remove-dc': 7,
};

/**
 * The first metadata format that has each field or value that was added to an older kind. The
 * options of a namespace have theirs in `NAMESPACE_OPTIONS`.
 */
const SINCE = {
  forgottenLeave: 4,
  automaticPause: 4,
  modes: 5,
  homeChange: 5,
  initialStage: 6,
  initialNodes: 7,
  routerRevocation: 7,
  stagingDuringPlan: 7,
  replacementInPlace: 8,
  bucketSchedule: 8,
  derivedReplication: 8,
  earlyPurge: 11,
  history: 12,
} as const;

/**
 * Returns the oldest metadata format that supports a change. The log keeps its format until the
 * cluster makes such a change. The newest formats are tested first, because a change that uses
 * several additions needs the newest of them.
 */
export function formatOf(change: MetadataChange): number {
  if ('settings' in change && change.settings.finishedFormat !== undefined)
    return change.settings.finishedFormat;
  if (change.kind === 'schedule-backups' && change.schedule?.historyMs !== undefined)
    return SINCE.history;
  if ('settings' in change && change.settings.earlyPurgeSinceMs !== undefined)
    return SINCE.earlyPurge;
  if (change.kind === 'create-namespace') {
    const modeFormat = change.namespace.mode === 'lww' ? FORMATS[change.kind] : SINCE.modes;
    return Math.max(modeFormat, formatOfOptions(change.namespace));
  }
  if (change.kind === 'alter-namespace')
    return Math.max(FORMATS[change.kind], formatOfOptions(change));
  if (change.kind === 'stage-join' && change.alias !== undefined) return SINCE.replacementInPlace;
  if (marksDerived(change)) return SINCE.derivedReplication;
  if (change.kind === 'schedule-backups' && change.schedule && usesBucket(change.schedule.order))
    return SINCE.bucketSchedule;
  if (change.kind === 'init' && change.initialNodes !== undefined) return SINCE.initialNodes;
  if (change.kind === 'revoke-certs' && change.holder === 'router') return SINCE.routerRevocation;
  if ('duringPlan' in change && change.duringPlan !== undefined) return SINCE.stagingDuringPlan;
  if (change.kind === 'init' && change.stage !== undefined) return SINCE.initialStage;
  if (change.kind === 'stage-replication' && change.home !== undefined) return SINCE.homeChange;
  if (change.kind === 'stage-leave' && change.isForgotten !== undefined)
    return SINCE.forgottenLeave;
  if (change.kind === 'pause-plan' && change.pausedFor !== undefined) return SINCE.automaticPause;
  return FORMATS[change.kind];
}

function marksDerived(change: MetadataChange): boolean {
  if (change.kind === 'stage-replication') return change.isDerived === true;
  if (change.kind !== 'alter-and-begin' && change.kind !== 'remove-dc') return false;
  return change.namespaces.some(({ isDerived }) => isDerived === true);
}

/** The first format in which entries have an author and a time. */
const ATTRIBUTED_SINCE = 6;

/** Returns the oldest metadata format that supports an entry. */
export function formatOfEntry({ change, atMs }: MetadataEntry): number {
  return Math.max(formatOf(change), atMs === undefined ? 1 : ATTRIBUTED_SINCE);
}
