import { unreachable } from '../../stdx/unreachable.js';
import { CALLER_ADVICE } from '../caller-advice.js';
import { KvError, type KvErrorOptions } from '../errors.js';
import type { ClusterMetadata } from '../metadata/cluster-metadata.js';
import { holderOf } from '../rebalance/in-place.js';
import { isRevoked } from './certificate-times.js';
import {
  certsSinceOf,
  securityOf,
  stageOf,
  type HolderKind,
  type Role,
  type User,
} from './security-state.js';
import { tlsRequired } from './tls-required.js';

/** The kinds of request, with one bit each. */
export const ACTION_BITS = {
  /** Learn the cluster's nodes and namespaces, as a joining node must. */
  describe: 1,
  'view-cluster': 2,
  read: 4,
  write: 8,
  'change-cluster': 16,
  /** For admins, and for anonymous callers as long as the cluster accepts them. */
  administer: 32,
  /** For admins over TLS, at every stage. */
  'change-security': 64,
  /** Send a router's report. For routers, and for anonymous callers as long as the cluster accepts them. */
  report: 128,
  /** Send requests for other callers, and have their logins checked. Only for routers. */
  route: 256,
} as const;

export type Action = keyof typeof ACTION_BITS;

const ANY_USER = ACTION_BITS.describe | ACTION_BITS['view-cluster'];
const ROUTER_ONLY = ACTION_BITS.report | ACTION_BITS.route;
/** The actions of an admin. */
export const ADMIN_BITS =
  Object.values<number>(ACTION_BITS).reduce((all, bit) => all | bit) & ~ROUTER_ONLY;
/** The most that a caller may do through a router, so that a router's key cannot change the cluster. */
export const ROUTED_BITS = ANY_USER | ACTION_BITS.read | ACTION_BITS.write;

const ROLE_BITS: Readonly<Record<Role, number>> = {
  reader: ACTION_BITS.read,
  writer: ACTION_BITS.read | ACTION_BITS.write,
  operator: ACTION_BITS['change-cluster'],
  admin: ADMIN_BITS,
};

/** The subject of a certificate that a trusted authority has signed. */
export interface Subject {
  readonly cluster: string;
  readonly kind: HolderKind;
  readonly name: string;
  /** When its validity would start if kv had issued it. */
  readonly issuedMs: number;
}

/** How a user logged in to the node that forwards their call. */
export interface VerifiedLogin {
  /** The epoch at which that node accepted the login. */
  readonly epoch: number;
  /** For a certificate, as in `Subject`. */
  readonly issuedMs?: number | undefined;
  /** For a password, its salt. */
  readonly salt?: string | undefined;
}

/** What a client proves on its own connection, and a router can pass on. */
export type RoutedProof =
  | { readonly kind: 'none'; readonly tls: boolean }
  | { readonly kind: 'certificate'; readonly subject: Subject }
  /** `salt` identifies the password that was verified. */
  | { readonly kind: 'password'; readonly user: string; readonly salt: string };

/** What a caller has proved. It may stop being enough at any epoch. */
export type Proof =
  | RoutedProof
  /** A router vouches for its client. */
  | { readonly kind: 'routed'; readonly router: Subject; readonly client: RoutedProof }
  /** A peer vouches for the user. */
  | { readonly kind: 'peer'; readonly user: string; readonly login?: VerifiedLogin | undefined }
  /** A login failed. `user` is only set for a user who exists. */
  | {
      readonly kind: 'failed';
      readonly user?: string | undefined;
      /** The router at which the client tried to log in. */
      readonly router?: Subject | undefined;
      readonly error: KvError;
    };

/** A caller's permitted actions at one epoch, as sums of `ACTION_BITS`. */
export interface Rights {
  readonly everywhere: number;
  /** Further rights, by namespace name. */
  readonly byNamespace: ReadonlyMap<string, number>;
  /** The refusal of every other action, if the reason is not a missing role. */
  readonly refusal: KvError | undefined;
}

const NOWHERE: Rights['byNamespace'] = new Map();
const OPEN = uniformRights((ADMIN_BITS & ~ACTION_BITS['change-security']) | ACTION_BITS.report);

/** Returns the rights that a proof gives at one epoch. */
export function rightsOf(proof: Proof, metadata: ClusterMetadata | undefined): Rights {
  if (proof.kind === 'failed') return uniformRights(0, proof.error);
  // A node without metadata serves nothing, and its handlers say what it is waiting for.
  if (metadata === undefined)
    return uniformRights(OPEN.everywhere, new KvError('KV_NOT_READY', 'the node is starting'));
  switch (proof.kind) {
    case 'none':
      if (stageOf(metadata) !== 'required') return OPEN;
      if (!proof.tls) return uniformRights(0, tlsRequired());
      return refused(`this node requires a login: ${CALLER_ADVICE.logIn.command}`, {
        reason: 'login-required',
      });
    case 'certificate':
      return ofCertificate(proof.subject, metadata);
    case 'password': {
      const user = findUser(metadata, proof.user);
      if (user === undefined || user.password?.salt === proof.salt)
        return ofUser(proof.user, metadata);
      return refused(`the password of user ${user.name} has changed: log in with the new one`);
    }
    case 'routed':
      return ofRouted(proof, metadata);
    case 'peer':
      return ofForwarded(proof, metadata);
    default:
      return unreachable(proof);
  }
}

/** Whether rights include an action. Without a namespace, they must cover all of them. */
export function permits(rights: Rights, action: Action, namespace?: string): boolean {
  const bit = ACTION_BITS[action];
  if ((rights.everywhere & bit) !== 0) return true;
  return namespace !== undefined && ((rights.byNamespace.get(namespace) ?? 0) & bit) !== 0;
}

export function findUser(metadata: ClusterMetadata, name: string): User | undefined {
  return securityOf(metadata).users.find((user) => user.name === name);
}

function ofRouted(
  { router, client }: Extract<Proof, { kind: 'routed' }>,
  metadata: ClusterMetadata,
): Rights {
  const own = ofCertificate(router, metadata);
  if ((own.everywhere & ACTION_BITS.route) === 0) return uniformRights(0, own.refusal);
  const { everywhere, byNamespace, refusal } = rightsOf(client, metadata);
  const capped = [...byNamespace].map(([name, bits]) => [name, bits & ROUTED_BITS] as const);
  return { everywhere: everywhere & ROUTED_BITS, byNamespace: new Map(capped), refusal };
}

/** Checks a forwarded login again if this node knows more than the one that accepted it. */
function ofForwarded(
  { user, login }: Extract<Proof, { kind: 'peer' }>,
  metadata: ClusterMetadata,
): Rights {
  if (login === undefined || login.epoch >= metadata.epoch) return ofUser(user, metadata);
  const { salt, issuedMs } = login;
  if (salt !== undefined) return rightsOf({ kind: 'password', user, salt }, metadata);
  if (issuedMs === undefined) return ofUser(user, metadata);
  return ofCertificate(
    { cluster: metadata.clusterName, kind: 'user', name: user, issuedMs },
    metadata,
  );
}

function ofCertificate(subject: Subject, metadata: ClusterMetadata): Rights {
  const { cluster, kind, name, issuedMs } = subject;
  if (cluster !== metadata.clusterName)
    return refused(
      `the certificate is for cluster ${JSON.stringify(cluster)}, but this is ${metadata.clusterName}`,
      { hints: ['kv context list'] },
    );
  if (isRevoked(issuedMs, certsSinceOf(metadata, kind, name))) {
    // A node with `--rejoin` learns from this whether any range depends on it.
    const isSpare = kind === 'node' && holderOf(metadata, name) === undefined;
    const gone = isSpare ? ', and the node is not a member' : '';
    const text = `the certificate of ${kind} ${name} is revoked${gone}: a new one must be issued`;
    return refused(text, {
      reason: isSpare ? 'spare-revoked' : 'login-revoked',
      hints: [`kv help cert ${kind}`],
    });
  }
  if (kind === 'user') return ofUser(name, metadata);
  const message = `a ${kind}'s certificate is not a login: use a user's certificate or password`;
  const own = ACTION_BITS.describe | (kind === 'router' ? ROUTER_ONLY : 0);
  return uniformRights(own, new KvError('KV_FORBIDDEN', message));
}

function ofUser(name: string, metadata: ClusterMetadata): Rights {
  const user = findUser(metadata, name);
  if (user === undefined)
    return refused(`there is no user ${JSON.stringify(name)}: ask an admin to create it`);
  if (user.disabled) return refused(`user ${name} is disabled: ask an admin to enable it`);
  let everywhere = ANY_USER;
  const byNamespace = new Map<string, number>();
  for (const { role, namespaces } of user.grants) {
    if (namespaces === undefined) everywhere |= ROLE_BITS[role];
    const ids = new Set(namespaces);
    for (const one of metadata.namespaces.filter(({ id }) => ids.has(id)))
      byNamespace.set(one.name, (byNamespace.get(one.name) ?? 0) | ROLE_BITS[role]);
  }
  return { everywhere, byNamespace, refusal: undefined };
}

/** Returns rights that are the same in every namespace. */
export function uniformRights(everywhere: number, refusal?: KvError): Rights {
  return { everywhere, byNamespace: NOWHERE, refusal };
}

function refused(message: string, options?: KvErrorOptions): Rights {
  return uniformRights(0, new KvError('KV_FORBIDDEN', message, options));
}
