import type { LoginCalls } from '../core/security/login-calls.js';
import type { Rights } from '../core/security/rights.js';
import { LoginsService, type Rights as RightsMessage } from '../generated/kv/v1/logins.js';
import type { Connection } from './connection.js';
import { errorFromMessage, errorToMessage } from './wire/error-message.js';

/** Implements LoginCalls over kv.v1.Logins. */
export function loginCalls(connection: Connection): LoginCalls {
  return {
    check: async (request, ms) => {
      const { rights, ...rest } = await connection.unary(LoginsService.checkLogin, request, ms);
      return { ...rest, rights: rightsFromMessage(rights) };
    },
    recheck: async (request, ms) => {
      const { rights, ...rest } = await connection.unary(LoginsService.recheckLogins, request, ms);
      return { ...rest, rights: rights.map(rightsFromMessage) };
    },
  };
}

export function rightsToMessage({ everywhere, byNamespace, refusal }: Rights): RightsMessage {
  return {
    everywhere,
    byNamespace: Object.fromEntries(byNamespace),
    refusal: refusal && errorToMessage(refusal),
  };
}

function rightsFromMessage(message: RightsMessage | undefined): Rights {
  const { everywhere = 0, byNamespace = {}, refusal } = message ?? {};
  return {
    everywhere,
    byNamespace: new Map(Object.entries(byNamespace)),
    refusal: refusal && errorFromMessage(refusal),
  };
}
