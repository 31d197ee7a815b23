import { badUsage, KvError } from '../../../core/errors.js';
import { checkPassword } from '../../../core/security/password-rules.js';
import { checkUserName } from '../../../core/security/security-changes.js';
import { ROLES } from '../../../core/security/security-state.js';
import { USER_ACTIONS, type UserChange } from '../../../core/security/user-views.js';
import {
  UsersService,
  type ChangeUserRequest,
  type UsersServer,
} from '../../../generated/kv/v1/users.js';
import { unary } from '../../../server/grpc/unary-handler.js';
import type { Passwords } from '../../../server/login/passwords.js';
import type { UserAdmin } from '../../changes/user-admin.js';
import type { ClientServiceEnv } from './client-facade.js';

/** Serves kv.v1.Users on the listener. */
export function addUsersService(env: ClientServiceEnv, passwords: Passwords): void {
  const users = (): UserAdmin => {
    if (env.facade.users !== undefined) return env.facade.users();
    throw new KvError('KV_NOT_READY', 'the node is starting');
  };
  env.listener.server.addService(UsersService, {
    whoAmI: unary(env, async (_request, _ms, { caller }) => users().whoAmI(caller)),
    listUsers: unary(env, async () => users().list()),
    changeUser: unary(env, async (request, remainingMs, by) => {
      const endMs = env.clock.monotonicMs() + remainingMs;
      const { password: text, ...change } = changeOf(request);
      const password = text === undefined ? undefined : await passwords.hash(text);
      const leftMs = endMs - env.clock.monotonicMs();
      if (leftMs <= 0)
        throw new KvError('KV_OVERLOADED', 'the node could not hash the password in time');
      return await users().change({ password, ...change }, leftMs, by);
    }),
  } satisfies UsersServer);
}

/** @throws KvError KV_USAGE */
function changeOf(request: ChangeUserRequest): UserChange {
  const { name, password, nowMs } = request;
  const action = USER_ACTIONS.find((one) => one === request.action);
  if (action === undefined) throw badUsage(`unknown user action: use ${USER_ACTIONS.join(', ')}`);
  checkUserName(name);
  const roles = ROLES.filter((role) => request.roles.includes(role));
  if (roles.length < new Set(request.roles).size)
    throw badUsage(`unknown role: use ${ROLES.join(', ')}`);
  const namespaces = [...new Set(request.namespaces)];
  if (roles.length === 0 && (action === 'grant' || action === 'revoke' || namespaces.length > 0))
    throw badUsage(`name a role: ${ROLES.join(', ')}`);
  if (password !== undefined || action === 'set-password') checkPassword(password ?? '');
  return { action, name, roles, namespaces, password, nowMs };
}
