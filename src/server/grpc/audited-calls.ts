import {
  NAMESPACE_OPTIONS,
  OPTION_NAMES,
  type OptionName,
} from '../../core/metadata/namespace-options.js';
import { formatRateLimit } from '../../core/rate-limit.js';
import type { Action } from '../../core/security/rights.js';
import { SETTING_NAMES } from '../../core/settings.js';
import {
  AdminService,
  type ChangeNamespaceRequest,
  type ChangeTopologyRequest,
} from '../../generated/kv/v1/admin.js';
import type { BackupRequest } from '../../generated/kv/v1/backup.js';
import { RestoreService } from '../../generated/kv/v1/restore.js';
import { SecurityService } from '../../generated/kv/v1/security.js';
import { UsersService } from '../../generated/kv/v1/users.js';
import { isOff, plainAction } from '../../rpc/wire/namespace-message.js';
import { withoutCredentials } from '../../stdx/wording.js';
import type { ObservedCall } from './call-observer.js';
import { methodName } from './forwarded-call.js';

/** What a request does. Describers pick single fields, so new fields never reach the log. */
interface AuditedAction {
  readonly verb: string;
  readonly target: readonly (string | undefined)[];
}

interface Describer {
  /** The part of the action before the dot. */
  readonly subject: string;
  /** Returns undefined if the request changes nothing. */
  readonly actionOf: (request: unknown) => AuditedAction | undefined;
}

function describer<Request>(
  { path }: { readonly path: string; readonly requestDeserialize: (bytes: Buffer) => Request },
  subject: string,
  actionOf: (request: Request) => AuditedAction | undefined,
): readonly [string, Describer] {
  // A describer is only given requests that its own method has decoded.
  return [methodName(path), { subject, actionOf: actionOf as Describer['actionOf'] }];
}

function auditedAction(verb: string, ...target: AuditedAction['target']): AuditedAction {
  return { verb, target };
}

/** Formats an option, unless it has protobuf's value for "not given". */
function option(name: string, value: string | number | undefined): string | undefined {
  return value === undefined || value === '' ? undefined : `${name}=${value}`;
}

function namespaceOption(name: OptionName, change: ChangeNamespaceRequest): string | undefined {
  const { audited } = NAMESPACE_OPTIONS[name];
  const value = change[name];
  if (typeof value !== 'object') return option(audited, value);
  return option(audited, formatRateLimit(isOff(value) ? undefined : value));
}

function replicas(replication: Readonly<Record<string, number>>): string | undefined {
  const parts = Object.entries(replication).map(([dc, count]) => `${dc}:${count}`);
  return option('replication', parts.join());
}

function topologyAction(request: ChangeTopologyRequest): AuditedAction | undefined {
  if (request.dryRun) return undefined;
  const { decisions } = request;
  const listed = (name: string, names: readonly string[] = []): string | undefined =>
    option(name, names.length === 0 ? undefined : names.join());
  return auditedAction(
    request.action,
    request.node,
    request.dc,
    option('host', request.host),
    option('to', request.to),
    ...Object.entries(request.racks).map(([node, rack]) => option(node, rack)),
    listed('lose', request.lose),
    listed('keep', decisions?.keep),
    listed('copy', decisions?.copy),
    listed('copy-local', decisions?.copyLocal),
    option('decide', decisions?.others),
    decisions?.acceptsLink === true ? 'accept-link' : undefined,
    request.namespace,
    option('with', request.by),
    replicas(request.replication),
    request.plan === 0 ? undefined : `p-${request.plan}`,
    option('bytes-per-second', request.bytesPerSecond),
    request.action === 'heal' ? (option('after-ms', request.afterMs) ?? 'off') : undefined,
    request.checks === 'skip' ? 'checks=skip' : undefined,
  );
}

function backupAction({
  action,
  id,
  schedule,
  order = schedule?.order,
}: BackupRequest): AuditedAction {
  return auditedAction(
    action,
    id,
    order && withoutCredentials(order.dir),
    option('to', order?.to && withoutCredentials(order.to)),
    option('namespaces', order?.namespaces.join()),
    option('every-ms', schedule?.everyMs),
    option('keep', schedule?.keep),
  );
}

/** A restore sends thousands of these, so they are counted per minute. */
export const RESTORE_BATCH = 'restore.load';

const NO_CHANGE = (): undefined => undefined;

const DESCRIBERS: ReadonlyMap<string, Describer> = new Map([
  describer(AdminService.changeTopology, 'cluster', topologyAction),
  describer(AdminService.changeNamespace, 'namespace', (change) =>
    auditedAction(
      plainAction(change),
      change.name,
      replicas(change.replication),
      ...OPTION_NAMES.map((name) => namespaceOption(name, change)),
    ),
  ),
  describer(AdminService.settings, 'cluster', ({ values, dryRun, finishesUpgrade }) => {
    if (finishesUpgrade === true) return auditedAction('finish-upgrade');
    if (dryRun) return undefined;
    return auditedAction('settings', ...SETTING_NAMES.map((name) => option(name, values[name])));
  }),
  describer(AdminService.drain, 'node', ({ drained }) =>
    auditedAction(drained ? 'drain' : 'resume'),
  ),
  describer(AdminService.endSnapshot, 'node', ({ id }) => auditedAction('end-snapshot', id)),
  describer(AdminService.profile, 'node', ({ durationMs }) =>
    auditedAction('profile', option('duration-ms', durationMs)),
  ),
  describer(AdminService.hints, 'hints', ({ action, target }) => auditedAction(action, target)),
  describer(AdminService.repair, 'repair', ({ action, job, node, namespace }) =>
    auditedAction(action, job, node, option('namespace', namespace)),
  ),
  describer(AdminService.storageJob, 'storage', ({ kind, action }) => auditedAction(action, kind)),
  describer(AdminService.backup, 'backup', backupAction),
  describer(AdminService.audit, 'audit', NO_CHANGE),
  describer(AdminService.changeAudit, 'audit', ({ data, keys }) =>
    auditedAction('set', option('data', data), option('keys', keys)),
  ),
  describer(UsersService.listUsers, 'user', NO_CHANGE),
  describer(UsersService.changeUser, 'user', ({ action, name, roles, namespaces }) =>
    auditedAction(
      action,
      name,
      option('roles', roles.join()),
      option('namespaces', namespaces.join()),
    ),
  ),
  describer(SecurityService.setStage, 'security', ({ stage, skipDown, dryRun }) =>
    dryRun ? undefined : auditedAction('stage', stage, skipDown ? 'skip-down' : undefined),
  ),
  describer(SecurityService.revokeNode, 'security', ({ name }) => auditedAction('revoke', name)),
  describer(SecurityService.revokeRouter, 'security', ({ name }) =>
    auditedAction('revoke', 'router', name),
  ),
  describer(RestoreService.markRestore, 'restore', ({ step, backup, namespaces }) =>
    auditedAction(step, backup, option('namespaces', namespaces.join())),
  ),
  describer(RestoreService.changeRestore, 'restore', ({ step, backup, worker, workers }) =>
    step === 'check'
      ? undefined
      : auditedAction(
          'record',
          backup,
          option('step', step),
          option('worker', `${worker}/${workers}`),
        ),
  ),
  describer(RestoreService.loadRecords, 'restore', ({ namespaceId }) =>
    auditedAction('load', option('namespace-id', namespaceId)),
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
  report: false,
  route: false,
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
): { readonly action: string; readonly target: AuditedAction['target'] } | undefined {
  if (call.action === 'login' || !MAY_CHANGE[call.action]) return undefined;
  const found = DESCRIBERS.get(call.method);
  if (found === undefined) return { action: callName(call), target: [] };
  const done = found.actionOf(call.request);
  return done && { action: `${found.subject}.${done.verb}`, target: done.target };
}
