import { KvError } from '../errors.js';
import type { Caller, Role } from './caller.js';

/** The kind of request, for permission checks. */
export type Action = 'read' | 'write' | 'view-cluster' | 'change-cluster';

const NEEDED: Readonly<Record<Action, Role>> = {
  read: 'reader',
  write: 'writer',
  'view-cluster': 'viewer',
  'change-cluster': 'operator',
};

/**
 * Returns undefined if the caller may perform the action, otherwise the error to reply with. All
 * permission checks go through here.
 */
export function authorize(caller: Caller, action: Action): KvError | undefined {
  const role = NEEDED[action];
  if (caller.roles.includes(role)) return undefined;
  return new KvError('KV_FORBIDDEN', `${caller.id} may not ${action} (missing role: ${role})`);
}
