import { DEFAULT_NAMESPACE } from '../core/metadata/namespaces.js';
import type { Need } from '../core/security/authorize.js';
import type { Action } from '../core/security/rights.js';

/**
 * Who may call a method: callers who may perform an action, which can depend on the request, or
 *
 * - `public`: anyone who can connect, at every stage;
 * - `per-operation`: any user, and `executeAuthorized` checks each operation;
 * - `forwarded`: whoever may call the method that the request carries.
 */
export type Rule<Request = unknown> =
  | Action
  | 'public'
  | 'per-operation'
  | 'forwarded'
  | ((request: Request) => Need);

export const VIEW: Need = { action: 'view-cluster' };

export function reading(namespace: string): Need {
  return { action: 'read', namespace: namespace || DEFAULT_NAMESPACE.name };
}

/** Without a namespace, the caller must be an operator of the whole cluster. */
export function operating(namespace?: string): Need {
  return { action: 'change-cluster', namespace };
}
