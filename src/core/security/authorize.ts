import { KvError } from '../errors.js';
import { isName } from '../metadata/names.js';
import { isWrite, type ClientRequest } from '../operations.js';
import { formatRateLimit, type NamespaceLimits } from '../rate-limit.js';
import type { Caller } from './caller.js';
import { ACTION_BITS, permits, ROUTED_BITS, type Action } from './rights.js';
import type { Role } from './security-state.js';

/** The permission that a request needs. */
export interface Need {
  readonly action: Action;
  /** If absent, the role must cover all namespaces. */
  readonly namespace?: string | undefined;
  /** A role in any namespace admits the request. Its handler must then check the right one. */
  readonly inAnyNamespace?: boolean;
  /** A user who needs no role for this request after logging in with a password. */
  readonly owner?: string | undefined;
  /** The rate limits that the request gives the namespace. One that is left out stays as it is. */
  readonly limits?: { readonly [Name in keyof NamespaceLimits]: NamespaceLimits[Name] | 'off' };
}

export type UserAction = Exclude<Action, 'report' | 'route'>;

const ACTION_TERMS: Readonly<Record<UserAction, readonly [verb: string, role: Role]>> = {
  describe: ['view', 'reader'],
  'view-cluster': ['view', 'reader'],
  read: ['read from', 'reader'],
  write: ['write to', 'writer'],
  'change-cluster': ['change', 'operator'],
  administer: ['administer', 'admin'],
  'change-security': ['manage the users and security of', 'admin'],
};

/**
 * Returns undefined if the caller may perform the action, otherwise the error to reply with. All
 * permission checks go through here. Without a namespace, the role must cover all of them.
 */
export function authorize(caller: Caller, action: Action, namespace?: string): KvError | undefined {
  const rights = caller.rights();
  if (permits(rights, action, namespace)) return undefined;
  if (!caller.isAccepted() && rights.refusal !== undefined) return rights.refusal;
  if (action === 'report' || action === 'route')
    return new KvError('KV_FORBIDDEN', "this request needs a router's certificate", {
      hints: ['kv help cert router'],
    });
  if (caller.router !== undefined && (ACTION_BITS[action] & ROUTED_BITS) === 0)
    return new KvError('KV_FORBIDDEN', 'a router can only view, read and write: connect to a node');
  return rights.refusal ?? missingRole(caller, action, namespace);
}

/** Like `authorize`, for the result of an access rule. */
export function authorizeNeed(caller: Caller, need: Need): KvError | undefined {
  const isOwner =
    caller.auth === 'password' && caller.user === need.owner && caller.router === undefined;
  const namespace =
    need.inAnyNamespace === true
      ? caller
          .metadata()
          ?.namespaces.find(({ name }) => permits(caller.rights(), need.action, name))?.name
      : need.namespace;
  const refusal = authorize(caller, isOwner ? 'view-cluster' : need.action, namespace);
  if (refusal !== undefined || !changesLimits(caller, need)) return refusal;
  // A limit protects the other namespaces, so the operator of the limited one must not lift it.
  if (permits(caller.rights(), need.action, undefined)) return undefined;
  const message = `user ${caller.user} may not change the limits of ${targetOf(need.namespace)} (missing role: operator of all namespaces)`;
  return new KvError('KV_FORBIDDEN', message, { hints: ['kv whoami'] });
}

/**
 * Whether a request gives a namespace other rate limits than it has. Repeating the current ones is
 * no change, because a program may send back what it has read.
 */
function changesLimits(caller: Caller, { namespace, limits }: Need): boolean {
  if (limits === undefined) return false;
  const current = caller.metadata()?.namespaces.find(({ name }) => name === namespace);
  return (['limit', 'keyLimit'] as const).some((name) => {
    const given = limits[name];
    if (given === undefined) return false;
    return (
      formatRateLimit(given === 'off' ? undefined : given) !== formatRateLimit(current?.[name])
    );
  });
}

/** Returns what an operation needs. Reserving keys makes their writers wait, so it counts as writing. */
export function actionOf(request: ClientRequest): 'read' | 'write' {
  const reserves = request.kind === 'snapshot' && (request.turn?.holdMs ?? 0) > 0;
  return reserves || isWrite(request) || request.direct?.role === 'hint' ? 'write' : 'read';
}

/** Takes the turn off a reader's snapshot. With an age of its own choice, it could abort any writer. */
export function withinRole(caller: Caller, request: ClientRequest): ClientRequest {
  if (request.kind !== 'snapshot' || request.turn === undefined) return request;
  const isWriter = permits(caller.rights(), 'write', request.namespace);
  return isWriter ? request : { ...request, turn: undefined };
}

/** Changing a user takes an admin, except that users may change their own password. */
export function userChangeNeed({
  action,
  name,
}: Readonly<Record<'action' | 'name', string>>): Need {
  return { action: 'change-security', owner: action === 'set-password' ? name : undefined };
}

/** Builds the refusal of a caller who is accepted, but lacks the role for an action. */
export function missingRole(
  { user }: Pick<Caller, 'user'>,
  action: UserAction,
  namespace: string | undefined,
): KvError {
  if (user === undefined)
    return new KvError(
      'KV_FORBIDDEN',
      'only an admin who has logged in over TLS may manage users and security',
      { hints: ['kv context list', 'kv help cert init'] },
    );
  const [verb, role] = ACTION_TERMS[action];
  const message = `user ${user} may not ${verb} ${targetOf(namespace)} (missing role: ${role})`;
  return new KvError('KV_FORBIDDEN', message, { hints: ['kv whoami'] });
}

function targetOf(namespace: string | undefined): string {
  if (namespace === undefined) return 'the cluster';
  return isName(namespace) ? `namespace ${namespace}` : 'that namespace';
}
