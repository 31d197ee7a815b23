import { asKvError, KvError } from '../../core/errors.js';
import type { NamespaceMode } from '../../core/metadata/cluster-metadata.js';
import type { LogIn, CallerAccess } from '../../env/caller-access.js';
import { LocalOperation, retryRead, type LocalContext } from '../../env/local-operation.js';
import type { Inbound } from '../../server/tls/tls-inbound.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { namespaceIdIn } from '../../core/views/slow-views.js';
import type { Router } from '../router.js';
import { routedRequest, RouterCaller } from './router-caller.js';
import type { RouterSecurity } from './router-security.js';

/** Returns the function that logs in one connection to a router's Redis listener. */
export function routerLogIn(security: RouterSecurity, router: Router, connection: Inbound): LogIn {
  return async (credentials) => {
    const caller = await security.authenticator.logIn(connection, credentials);
    if (caller instanceof RouterCaller && caller.isAccepted())
      return accessOf(security, router, caller);
    throw asKvError(caller.rights().refusal);
  };
}

function accessOf(security: RouterSecurity, router: Router, caller: RouterCaller): CallerAccess {
  const ending = new AbortController();
  const context = retryContext(router, caller);
  const byRights = caller.routed?.key ?? '';
  const byAddress = `${byRights} ${caller.address}`;
  return {
    user: caller.user,
    /** The audit log names the connection of each operation that it records. */
    get identity() {
      return security.auditsData ? byAddress : byRights;
    },
    ended: ending.signal,
    execute: (request, remainingMs, done) =>
      new LocalOperation(context, request, remainingMs).start(done),
    scan: (request, remainingMs) =>
      retryRead(context, remainingMs, (ms) =>
        router.scan({ ...request, caller: caller.routed }, ms),
      ),
    lease: (request, remainingMs) =>
      retryRead(context, remainingMs, (ms) =>
        router.lease({ ...request, caller: caller.routed }, ms),
      ),
    refusal: (action, namespace) => caller.refusalOf(action, namespace),
    mayRead: (namespace) => caller.mayRead(namespace),
    idOf: (namespace) => namespaceIdIn(router.slow.namespaces, namespace),
    modeOf: (namespace) => router.modeOf(namespace),
    openNamespace: (name, { create }) => openNamespace(router, name, create),
    close: security.onReview(() => {
      if (!caller.isAccepted()) ending.abort();
    }),
  };
}

/** A Redis client does not retry, so its access does what the library would do in front of a router. */
function retryContext(router: Router, caller: RouterCaller): LocalContext {
  return {
    ...router.dispatcher.context,
    patience: 'patient',
    hasOneRoute: true,
    isClosed: () => (router.refusal() ?? router.leaveRefusal()) !== undefined,
    execute: (request, remainingMs, done) => {
      const { refusal } = caller.rights();
      if (refusal === undefined) router.execute(routedRequest(caller, request), remainingMs, done);
      else done(refusal);
    },
  };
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
