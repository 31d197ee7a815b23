import { unreachable } from '../../stdx/unreachable.js';
import { badUsage, type KvError } from '../errors.js';
import type { ChangeOf, ClusterMetadata } from '../metadata/cluster-metadata.js';
import { MAX_ITEMS } from '../metadata/json-reader.js';
import { isName, NAME_RULE } from '../metadata/names.js';
import { unknownNode } from '../metadata/unknown-node.js';
import { holderOf } from '../rebalance/in-place.js';
import {
  ADMIN_USER,
  certsSinceOf,
  securityOf,
  type SecurityChange,
  type SecurityState,
  type User,
} from './security-state.js';

/** The number of users is limited because every metadata snapshot holds them all. */
const USERS_MAX = 1000;

/** Applies a change of the stage, the users or the audit setting. @throws KvError KV_USAGE */
export function changeSecurity(state: ClusterMetadata, change: SecurityChange): SecurityState {
  const security = securityOf(state);
  switch (change.kind) {
    case 'set-stage':
      return { ...security, stage: change.stage };
    case 'set-audit':
      return { ...security, audit: change.audit };
    case 'put-user':
      return putUser(security, change.user);
    case 'delete-user': {
      const gone = userNamed(security, change.name);
      if (gone.name === ADMIN_USER) throw builtIn('be deleted');
      const users = security.users.filter((user) => user !== gone);
      return revoke({ ...security, users }, { ...change, holder: 'user' });
    }
    case 'revoke-certs': {
      const nodes = state.members.map(({ name }) => name);
      if (change.holder === 'user') userNamed(security, change.name);
      else if (change.holder === 'router') checkRouter(security, change.name);
      else if (!nodes.includes(change.name)) throw unknownNode(change.name, nodes);
      return revoke(security, change);
    }
    default:
      return unreachable(change);
  }
}

/**
 * Revokes the certificates of the members that an entry removed: a new node may take the name.
 * In a replacement in place, the member that keeps the name also keeps its certificate.
 */
export function revokeRemoved(
  before: ClusterMetadata,
  after: ClusterMetadata,
  certsSince: number,
): ClusterMetadata {
  const earlier = new Set(
    before.members.filter(({ state }) => state === 'removed').map(({ nodeId }) => nodeId),
  );
  const removed = after.members
    .filter(({ state, nodeId }) => state === 'removed' && !earlier.has(nodeId))
    .map(({ name, formerName }) => formerName ?? name)
    .filter((name) => holderOf(after, name) === undefined);
  if (removed.length === 0) return after;
  const security = removed.reduce(
    (result, name) => revoke(result, { holder: 'node', name, certsSince }),
    securityOf(after),
  );
  return { ...after, security };
}

/** @throws KvError KV_USAGE if there is no such user */
export function userNamed<U extends Pick<User, 'name'>>(
  { users }: { readonly users: readonly U[] },
  name: string,
): U {
  checkUserName(name);
  const user = users.find((one) => one.name === name);
  if (user !== undefined) return user;
  throw badUsage(`there is no user ${name}`, { hints: ['kv user list'] });
}

/** @throws KvError KV_USAGE */
export function checkUserName(name: string): void {
  if (!isName(name)) throw badUsage(`a user name must have ${NAME_RULE}`);
}

function putUser(security: SecurityState, user: User): SecurityState {
  checkUserName(user.name);
  const admin = user.grants.find(({ role }) => role === 'admin');
  if (admin?.namespaces !== undefined)
    throw badUsage('the role admin covers the whole cluster: omit --namespace');
  if (user.name === ADMIN_USER && user.disabled) throw builtIn('be disabled');
  if (user.name === ADMIN_USER && admin === undefined) throw builtIn('lose the role admin');
  const others = security.users.filter(({ name }) => name !== user.name);
  if (others.length === security.users.length) checkRoom(security, user.name);
  return { ...security, users: [...others, user] };
}

/**
 * Checks that there is room for one more user. It also reserves room for a revocation of every
 * user, so that deleting one never fails.
 */
function checkRoom({ users, revocations }: SecurityState, name: string): void {
  if (users.length >= USERS_MAX)
    throw badUsage(`a cluster can have ${USERS_MAX} users: delete one first`);
  const names = new Set([...users, ...revocations.user].map((one) => one.name)).add(name);
  if (names.size > MAX_ITEMS)
    throw badUsage(
      `the cluster has used ${MAX_ITEMS} user names: reuse the name of a deleted user`,
    );
}

/**
 * Checks that a router's name can be revoked. Routers are not members, so any valid name can be,
 * until the list is full.
 */
function checkRouter({ revocations: { router = [] } }: SecurityState, name: string): void {
  if (!isName(name)) throw badUsage(`a router name must have ${NAME_RULE}`);
  if (router.length >= MAX_ITEMS && !router.some((one) => one.name === name))
    throw badUsage(
      `the cluster has revoked ${MAX_ITEMS} router names: rotate the authority instead`,
    );
}

function revoke(
  security: SecurityState,
  { holder, name, certsSince }: Omit<ChangeOf<'revoke-certs'>, 'kind'>,
): SecurityState {
  // A proposer with a slow clock must not make revoked certificates valid again.
  const latest = Math.max(certsSince, certsSinceOf({ security }, holder, name));
  const others = (security.revocations[holder] ?? []).filter((one) => one.name !== name);
  const revoked = [...others, { name, certsSince: latest }];
  return { ...security, revocations: { ...security.revocations, [holder]: revoked } };
}

function builtIn(what: string): KvError {
  return badUsage(`the built-in user ${ADMIN_USER} cannot ${what}`);
}
