/** A set of permissions. */
export type Role = 'reader' | 'writer' | 'viewer' | 'operator';

/** The sender of a request. Every handler on the client port receives one. */
export interface Caller {
  readonly kind: 'client';
  /** The remote address; callers have no names yet. */
  readonly id: string;
  readonly roles: readonly Role[];
}

/** An anonymous caller has every role, because nodes do not authenticate clients. */
export const ANONYMOUS_ROLES: readonly Role[] = ['reader', 'writer', 'viewer', 'operator'];
