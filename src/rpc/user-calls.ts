import type { UserCalls } from '../core/security/user-views.js';
import { UsersService } from '../generated/kv/v1/users.js';
import type { Connection } from './connection.js';

/** Implements UserCalls over kv.v1.Users. */
export function userCalls(connection: Connection): UserCalls {
  return {
    whoAmI: (timeoutMs) => connection.unary(UsersService.whoAmI, {}, timeoutMs),
    list: (timeoutMs) => connection.unary(UsersService.listUsers, {}, timeoutMs),
    change: ({ roles = [], namespaces = [], ...rest }, timeoutMs) =>
      connection.mutate(UsersService.changeUser, { roles, namespaces, ...rest }, timeoutMs),
  };
}
