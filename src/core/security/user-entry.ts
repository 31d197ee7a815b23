import { unreachable } from '../../stdx/unreachable.js';
import { badUsage, type KvError } from '../errors.js';
import type { ChangeOf, ClusterMetadata } from '../metadata/cluster-metadata.js';
import { namespaceNamed } from '../metadata/namespaces.js';
import { revokedUpTo } from './certificate-times.js';
import { findUser } from './rights.js';
import { userNamed } from './security-changes.js';
import {
  ROLES,
  securityOf,
  type Grant,
  type PasswordHash,
  type SecurityChange,
  type User,
} from './security-state.js';
import type { UserChange } from './user-views.js';

/** A change whose password has been hashed. Clients cannot ask for `recover`. */
export interface HashedUserChange extends Omit<UserChange, 'action' | 'password'> {
  readonly action: UserChange['action'] | 'recover';
  readonly password?: PasswordHash | undefined;
}

/** The proposing node's name, and the cluster's time. */
type Proposer = NonNullable<User['recovered']>;

/** Returns the log entry for a user change. @throws KvError KV_USAGE, KV_NAMESPACE_UNKNOWN */
export function userEntry(
  state: ClusterMetadata,
  change: HashedUserChange,
  proposer: Proposer,
): SecurityChange {
  const { action, name, password } = change;
  if (action === 'create') {
    if (findUser(state, name) !== undefined) throw userExists(name);
    return put('create', { name, grants: addGrants(state, [], change), password, disabled: false });
  }
  const user = userNamed(securityOf(state), name);
  switch (action) {
    case 'grant':
      return put(action, { ...user, grants: addGrants(state, liveGrants(state, user), change) });
    case 'revoke':
      return put(action, { ...user, grants: removeGrants(state, liveGrants(state, user), change) });
    case 'set-password':
      return put('password', { ...user, password });
    case 'remove-password':
      return put('password', { ...user, password: undefined });
    case 'disable':
    case 'enable':
      return put(action, { ...user, disabled: action === 'disable' });
    case 'recover':
      return put(action, { ...user, password, disabled: false, recovered: proposer });
    case 'revoke-certs':
      return {
        kind: action,
        holder: 'user',
        name,
        certsSince: revokedUpTo(proposer.atMs, change.nowMs),
      };
    case 'delete':
      return { kind: 'delete-user', name, certsSince: revokedUpTo(proposer.atMs, change.nowMs) };
    default:
      return unreachable(action);
  }
}

export function userExists(name: string): KvError {
  return refusal(name, 'already exists');
}

/** Returns a user's grants without the namespaces that have been dropped. */
export function liveGrants(state: ClusterMetadata, { grants }: User): readonly Grant[] {
  const live = new Set(state.namespaces.map(({ id }) => id));
  return grants
    .map(({ role, namespaces }) => ({ role, namespaces: namespaces?.filter((id) => live.has(id)) }))
    .filter(({ namespaces }) => namespaces?.length !== 0);
}

function put(edit: ChangeOf<'put-user'>['edit'], user: User): SecurityChange {
  return { kind: 'put-user', edit, user };
}

function addGrants(
  state: ClusterMetadata,
  grants: readonly Grant[],
  change: HashedUserChange,
): Grant[] {
  const ids = idsOf(state, change);
  return ROLES.flatMap((role): Grant | [] => {
    const held = grants.find((grant) => grant.role === role);
    if (change.roles?.includes(role) !== true) return held ?? [];
    const before = held === undefined ? [] : held.namespaces;
    if (ids.length === 0 || before === undefined) return { role };
    return { role, namespaces: [...new Set([...before, ...ids])] };
  });
}

/**
 * Returns the grants without the change's roles. It refuses to revoke what was never granted,
 * because the caller would believe that access is gone.
 */
function removeGrants(
  state: ClusterMetadata,
  grants: readonly Grant[],
  change: HashedUserChange,
): Grant[] {
  const ids = idsOf(state, change);
  return ROLES.flatMap((role): Grant | [] => {
    const held = grants.find((grant) => grant.role === role);
    if (change.roles?.includes(role) !== true) return held ?? [];
    if (held === undefined) throw refusal(change.name, `does not have the role ${role}`);
    if (ids.length === 0) return [];
    const { namespaces } = held;
    if (namespaces === undefined)
      throw refusal(
        change.name,
        `has the role ${role} in all namespaces: revoke it without --namespace, then grant the namespaces to keep`,
      );
    const missing = change.namespaces?.find((_, at) => !namespaces.includes(ids[at]!));
    if (missing !== undefined)
      throw refusal(change.name, `does not have the role ${role} in namespace ${missing}`);
    const kept = namespaces.filter((id) => !ids.includes(id));
    return kept.length === 0 ? [] : { role, namespaces: kept };
  });
}

function idsOf(state: ClusterMetadata, { namespaces = [] }: HashedUserChange): readonly number[] {
  return namespaces.map((name) => namespaceNamed(state.namespaces, name).id);
}

function refusal(name: string, why: string): KvError {
  return badUsage(`user ${name} ${why}`, { hints: [`kv user show ${name}`] });
}
