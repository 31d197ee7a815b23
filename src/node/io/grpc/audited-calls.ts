import type { Action } from '../../../core/security/rights.js';
import { AdminService, type ChangeTopologyRequest } from '../../../generated/kv/v1/admin.js';
import type { BackupRequest } from '../../../generated/kv/v1/backup.js';
import { RestoreService } from '../../../generated/kv/v1/restore.js';
import { SecurityService } from '../../../generated/kv/v1/security.js';
import { UsersService } from '../../../generated/kv/v1/users.js';
import type { ObservedCall } from './call-observer.js';
import { methodName } from './forwarded-call.js';

/** What a request does. Describers pick single fields, so new fields never reach the log. */
interface Deed {
  readonly verb: string;
  readonly target: readonly (string | undefined)[];
}

interface Describer {
  /** The part of the action before the dot. */
  readonly subject: string;
  /** Returns undefined if the request changes nothing. */
  readonly deedOf: (request: unknown) => Deed | undefined;
}

function describer<Request>(
  { path }: { readonly path: string; readonly requestDeserialize: (bytes: Buffer) => Request },
  subject: string,
  deedOf: (request: Request) => Deed | undefined,
): readonly [string, Describer] {
  // A describer is only given requests that its own method has decoded.
  return [methodName(path), { subject, deedOf: deedOf as Describer['deedOf'] }];
}

function deed(verb: string, ...target: Deed['target']): Deed {
  return { verb, target };
}

/** Formats an option, unless it has protobuf's value for "not given". */
function option(name: string, value: string | number | undefined): string | undefined {
  return value === undefined || value === '' ? undefined : `${name}=${value}`;
}

function replicas(replication: Readonly<Record<string, number>>): string | undefined {
  const parts = Object.entries(replication).map(([dc, count]) => `${dc}:${count}`);
  return option('replication', parts.join());
}

function topologyDeed(order: ChangeTopologyRequest): Deed | undefined {
  if (order.dryRun) return undefined;
  return deed(
    order.action,
    order.node,
    option('host', order.host),
    order.namespace,
    option('with', order.by),
    replicas(order.replication),
    order.plan === 0 ? undefined : `p-${order.plan}`,
    option('bytes-per-second', order.bytesPerSecond),
    order.checks === 'skip' ? 'checks=skip' : undefined,
  );
}

function backupDeed({ action, id, schedule, order = schedule?.order }: BackupRequest): Deed {
  return deed(
    action,
    id,
    order?.dir,
    option('to', order?.to),
    option('namespaces', order?.namespaces.join()),
    option('every-ms', schedule?.everyMs),
    option('keep', schedule?.keep),
  );
}

/** A restore sends thousands of these, so they are counted per minute. */
export const RESTORE_BATCH = 'restore.load';

const NO_CHANGE = (): undefined => undefined;

const DESCRIBERS: ReadonlyMap<string, Describer> = new Map([
  describer(AdminService.changeTopology, 'cluster', topologyDeed),
  describer(AdminService.changeNamespace, 'namespace', (change) =>
    deed(
      change.action,
      change.name,
      replicas(change.replication),
      option('ttl-ms', change.defaultTtlMs),
      option('level', change.defaultLevel),
    ),
  ),
  describer(AdminService.drain, 'node', ({ drained }) => deed(drained ? 'drain' : 'resume')),
  describer(AdminService.hints, 'hints', ({ action, target }) => deed(action, target)),
  describer(AdminService.repair, 'repair', ({ action, job, node, namespace }) =>
    deed(action, job, node, option('namespace', namespace)),
  ),
  describer(AdminService.storageJob, 'storage', ({ kind, action }) => deed(action, kind)),
  describer(AdminService.backup, 'backup', backupDeed),
  describer(AdminService.audit, 'audit', NO_CHANGE),
  describer(AdminService.changeAudit, 'audit', ({ data, keys }) =>
    deed('set', option('data', data), option('keys', keys)),
  ),
  describer(UsersService.listUsers, 'user', NO_CHANGE),
  describer(UsersService.changeUser, 'user', ({ action, name, roles, namespaces }) =>
    deed(action, name, option('roles', roles.join()), option('namespaces', namespaces.join())),
  ),
  describer(SecurityService.setStage, 'security', ({ stage, skipDown, dryRun }) =>
    dryRun ? undefined : deed('stage', stage, skipDown ? 'skip-down' : undefined),
  ),
  describer(SecurityService.revokeNode, 'security', ({ name }) => deed('revoke', name)),
  describer(RestoreService.markRestore, 'restore', ({ step, backup, namespaces }) =>
    deed(step, backup, option('namespaces', namespaces.join())),
  ),
  describer(RestoreService.changeRestore, 'restore', ({ step, backup, worker, workers }) =>
    step === 'check'
      ? undefined
      : deed('record', backup, option('step', step), option('worker', `${worker}/${workers}`)),
  ),
  describer(RestoreService.loadRecords, 'restore', ({ namespaceId }) =>
    deed('load', option('namespace-id', namespaceId)),
  ),
]);

/** A new kind of right does not compile until it is listed here. */
const MAY_CHANGE: Readonly<Record<Action, boolean>> = {
  describe: false,
  'view-cluster': false,
  read: false,
  write: true,
  'change-cluster': true,
  administer: true,
  'change-security': true,
};

/** Names a call without looking at its request: `namespace`, `data.put`, `call.Status`. */
export function callName({ action, method }: Pick<ObservedCall, 'action' | 'method'>): string {
  if (action === 'login') return action;
  if (action === 'read' || action === 'write') return `data.${method.toLowerCase()}`;
  return DESCRIBERS.get(method)?.subject ?? `call.${method}`;
}

/**
 * Describes a permitted call, or returns undefined if it changes nothing. The call's access rule
 * decides, so a new method is recorded under its own name even before it has a describer.
 */
export function describeChange(
  call: Pick<ObservedCall, 'action' | 'method' | 'request'>,
): { readonly action: string; readonly target: Deed['target'] } | undefined {
  if (call.action === 'login' || !MAY_CHANGE[call.action]) return undefined;
  const found = DESCRIBERS.get(call.method);
  if (found === undefined) return { action: callName(call), target: [] };
  const done = found.deedOf(call.request);
  return done && { action: `${found.subject}.${done.verb}`, target: done.target };
}
