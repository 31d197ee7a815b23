import type { Role } from './security-state.js';

export interface GrantView {
  readonly role: string;
  readonly allNamespaces: boolean;
  readonly namespaces: readonly string[];
}

/** What clients may learn about a user. */
export interface UserView {
  readonly name: string;
  readonly grants: readonly GrantView[];
  readonly hasPassword: boolean;
  readonly disabled: boolean;
  /** Certificates issued up to this time are refused. */
  readonly certsSinceMs?: number | undefined;
}

/** The node that answered, its cluster and the cluster's security stage. */
export interface UserViewSource {
  readonly viewedFrom: string;
  readonly cluster: string;
  readonly stage: string;
}

export interface CallerView extends UserViewSource {
  /** Absent for an anonymous caller. */
  readonly user?: UserView | undefined;
  /** `none`, `certificate` or `password`. */
  readonly auth: string;
  readonly address: string;
}

export interface UsersView extends UserViewSource {
  readonly epoch: number;
  readonly users: readonly UserView[];
}

export const USER_ACTIONS = [
  'create',
  'grant',
  'revoke',
  'set-password',
  'remove-password',
  'disable',
  'enable',
  'revoke-certs',
  'delete',
] as const;

/** A request to change one user. `proto/kv/v1/users.proto` says which action takes which field. */
export interface UserChange {
  readonly action: (typeof USER_ACTIONS)[number];
  readonly name: string;
  readonly roles?: readonly Role[] | undefined;
  /** Absent or empty for all namespaces. */
  readonly namespaces?: readonly string[] | undefined;
  readonly password?: string | undefined;
  readonly nowMs?: number | undefined;
}

export interface UserChanged extends UserViewSource {
  readonly epoch: number;
  /** Absent after a delete. */
  readonly user?: UserView | undefined;
  /** The nodes that have not confirmed the change. */
  readonly behind: readonly string[];
}

/** The user API. Every node serves it, and none forwards it. */
export interface UserCalls {
  whoAmI(timeoutMs: number): Promise<CallerView>;
  list(timeoutMs: number): Promise<UsersView>;
  change(change: UserChange, timeoutMs: number): Promise<UserChanged>;
}
