/** The steps from plain connections to mandatory TLS and login, in order. */
export const SECURITY_STAGES = ['off', 'optional', 'required'] as const;
export type SecurityStage = (typeof SECURITY_STAGES)[number];

export const ROLES = ['reader', 'writer', 'operator', 'admin'] as const;
export type Role = (typeof ROLES)[number];

/** A role and the namespaces that it covers. */
export interface Grant {
  readonly role: Role;
  /** Namespace ids, so that a recreated namespace inherits nothing. Absent for all namespaces. */
  readonly namespaces?: readonly number[] | undefined;
}

/** An scrypt hash with the parameters that produced it. `salt` and `hash` are hex. */
export interface PasswordHash {
  readonly cost: number;
  readonly blockSize: number;
  readonly parallelism: number;
  readonly salt: string;
  readonly hash: string;
}

export interface User {
  readonly name: string;
  /** At most one grant per role. */
  readonly grants: readonly Grant[];
  /** Absent for a user who can only log in with a certificate. */
  readonly password?: PasswordHash | undefined;
  readonly disabled: boolean;
  /** The last password reset through a node's data directory. */
  readonly recovered?: { readonly node: string; readonly atMs: number } | undefined;
}

/** The kinds of name in a certificate. */
export const HOLDER_KINDS = ['node', 'router', 'user'] as const;
export type HolderKind = (typeof HOLDER_KINDS)[number];

export function isHolderKind(kind: unknown): kind is HolderKind {
  return HOLDER_KINDS.some((one) => one === kind);
}

/** Certificates issued for this name up to `certsSince`, in Unix ms, are refused. */
interface Revocation {
  readonly name: string;
  readonly certsSince: number;
}

/** Which data operations the audit log records, and how it shows their keys. */
export interface AuditSetting {
  readonly data: 'off' | 'writes' | 'all';
  readonly keys: 'hashed' | 'plain';
  /** The secret for hashing keys, in hex. It is never sent to clients. */
  readonly secret: string;
}

/** The part of the cluster metadata that controls access. */
export interface SecurityState {
  readonly stage: SecurityStage;
  /** Always includes the built-in admin. */
  readonly users: readonly User[];
  /** A revocation outlives its user or node, because a new one may take the name. */
  readonly revocations: {
    readonly node: readonly Revocation[];
    readonly user: readonly Revocation[];
    /** Absent until the first one, which needs metadata format 7. */
    readonly router?: readonly Revocation[] | undefined;
  };
  readonly audit?: AuditSetting | undefined;
}

/** The client that asked for a change. */
export interface Author {
  /** Absent for an anonymous client. */
  readonly user?: string | undefined;
  readonly address: string;
}

/** Why a user is written. It only selects the description of the entry. */
export const USER_EDITS = [
  'create',
  'grant',
  'revoke',
  'password',
  'disable',
  'enable',
  'recover',
] as const;

/** The log entries that change the security state. */
export type SecurityChange =
  | { readonly kind: 'set-stage'; readonly stage: SecurityStage }
  | { readonly kind: 'set-audit'; readonly audit: AuditSetting }
  | { readonly kind: 'put-user'; readonly edit: (typeof USER_EDITS)[number]; readonly user: User }
  | ({ readonly kind: 'delete-user' } & Revocation)
  | ({ readonly kind: 'revoke-certs'; readonly holder: HolderKind } & Revocation);

/** The built-in user, who cannot be deleted, disabled or demoted. */
export const ADMIN_USER = 'admin';

const UNSECURED: SecurityState = {
  stage: 'off',
  users: [{ name: ADMIN_USER, grants: [{ role: 'admin' }], disabled: false }],
  revocations: { node: [], user: [] },
};

/** The cluster metadata, or undefined on a node that has none yet. */
type Metadata = { readonly security?: SecurityState | undefined } | undefined;

/** Returns the security state, or the defaults if the log has never changed it. */
export function securityOf(metadata: Metadata): SecurityState {
  return metadata?.security ?? UNSECURED;
}

export function stageOf(metadata: Metadata): SecurityStage {
  return securityOf(metadata).stage;
}

/** Returns the time up to which a name's certificates are revoked, or 0 if none are. */
export function certsSinceOf(metadata: Metadata, holder: HolderKind, name: string): number {
  return (
    securityOf(metadata).revocations[holder]?.find((one) => one.name === name)?.certsSince ?? 0
  );
}
