import { asKvError, expected, KvError } from '../../core/errors.js';
import type { NamespaceMode } from '../../core/metadata/cluster-metadata.js';
import type { ScanRequest, ScanResult } from '../../core/scan/scan-messages.js';
import type { LogIn, Login } from '../../env/login.js';
import { loginBackoffMs, type RetryProgress } from '../../node/login/login-backoff.js';
import type { Inbound } from '../../node/security/io/tls-inbound.js';
import { shellQuote } from '../../stdx/shell-words.js';
import type { Router } from '../router.js';
import { routedRequest, RouterCaller } from './router-caller.js';
import type { RouterSecurity } from './router-security.js';

/** Returns the function that logs in one connection to a router's Redis listener. */
export function routerLogIn(security: RouterSecurity, router: Router, connection: Inbound): LogIn {
  return async (credentials) => {
    const caller = await security.authenticator.logIn(connection, credentials);
    if (caller instanceof RouterCaller && caller.isAccepted())
      return loginOf(security, router, caller);
    throw asKvError(caller.rights().refusal);
  };
}

function loginOf(security: RouterSecurity, router: Router, caller: RouterCaller): Login {
  const ending = new AbortController();
  const byRights = caller.routed?.key ?? '';
  const byAddress = `${byRights} ${caller.address}`;
  return {
    user: caller.user,
    /** The audit log names the connection of each operation that it records. */
    get identity() {
      return security.auditsData ? byAddress : byRights;
    },
    ended: ending.signal,
    execute: (request, remainingMs, done) => {
      const { clock } = router.dispatcher.context;
      const deadlineMs = clock.monotonicMs() + remainingMs;
      const attempt = (retries: number, leftMs: number): void => {
        const ended: typeof done = (result) => {
          const delayMs =
            result instanceof KvError
              ? retryDelayMs(router, result, { retries, deadlineMs })
              : undefined;
          if (delayMs === undefined) done(result);
          else clock.after(delayMs, () => attempt(retries + 1, deadlineMs - clock.monotonicMs()));
        };
        const { refusal } = caller.rights();
        if (refusal === undefined) router.execute(routedRequest(caller, request), leftMs, ended);
        else done(refusal);
      };
      attempt(0, remainingMs);
    },
    scan: (request, remainingMs) =>
      scan(router, { ...request, caller: caller.routed }, remainingMs),
    refusal: (action, namespace) => caller.refusalOf(action, namespace),
    modeOf: (namespace) => router.modeOf(namespace),
    openNamespace: (name, { create }) => openNamespace(router, name, create),
    close: security.onReview(() => {
      if (!caller.isAccepted()) ending.abort();
    }),
  };
}

async function scan(
  router: Router,
  request: ScanRequest,
  remainingMs: number,
): Promise<ScanResult> {
  const { clock } = router.dispatcher.context;
  const deadlineMs = clock.monotonicMs() + remainingMs;
  for (let retries = 0; ; retries++) {
    try {
      return await router.scan(request, deadlineMs - clock.monotonicMs());
    } catch (error) {
      const delayMs = retryDelayMs(router, expected(error), { retries, deadlineMs });
      if (delayMs === undefined) throw error;
      await new Promise<void>((resolve) => clock.after(delayMs, resolve));
    }
  }
}

/**
 * Returns the pause before a retry of the errors that a router leaves to its caller, because a Redis
 * client does not retry them. The next attempt gets a new version, so nothing may have been applied.
 */
function retryDelayMs(router: Router, error: KvError, progress: RetryProgress): number | undefined {
  const { code, outcome } = error;
  if (code !== 'KV_OVERLOADED' && code !== 'KV_RATE_LIMITED') return undefined;
  if (outcome !== 'not_applied' || router.leaveRefusal() !== undefined) return undefined;
  return loginBackoffMs(router.dispatcher.context, error, progress);
}

async function openNamespace(
  router: Router,
  name: string,
  mustExist: boolean,
): Promise<NamespaceMode | undefined> {
  const mode = await router.lookUpMode(name);
  if (mode !== undefined || !mustExist) return mode;
  const message = `namespace ${name} does not exist, and a router cannot create it`;
  throw new KvError('KV_NAMESPACE_UNKNOWN', message, {
    hints: [`kv namespace create ${shellQuote(name)} --mode serial`],
  });
}
