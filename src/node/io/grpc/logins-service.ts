import { badUsage } from '../../../core/errors.js';
import { authorizeNeed } from '../../../core/security/authorize.js';
import { Caller, type MetadataSource } from '../../../core/security/caller.js';
import { RECHECK_PROOFS_MAX, type LoginRequest } from '../../../core/security/login-calls.js';
import { proofText } from '../../../core/security/routed-caller.js';
import { securityOf } from '../../../core/security/security-state.js';
import { LoginsService, type LoginsServer } from '../../../generated/kv/v1/logins.js';
import { VIEW } from '../../../rpc/access-rule.js';
import { rightsToMessage } from '../../../rpc/login-calls.js';
import type { RequestedCall } from '../../../server/grpc/forwarded-call.js';
import { unary } from '../../../server/grpc/unary-handler.js';
import type { Authenticator } from '../../../server/login/authenticator.js';
import { noteRouter } from '../../security/io/connected-routers.js';
import type { ClientServiceEnv } from './client-facade.js';

interface LoginsParts {
  readonly authenticator: Authenticator;
  readonly metadata: MetadataSource;
}

const ADDRESS = /^(\S{1,72}):\d{1,5}$/;

/** Serves kv.v1.Logins on the listener. */
export function addLoginsService(env: ClientServiceEnv, parts: LoginsParts): void {
  const { gate, listener, clock } = env;
  const epoch = (): number => parts.metadata()?.epoch ?? 0;
  const recheck: LoginsServer['recheckLogins'] = unary(env, ({ proofs }, _ms, { caller }) => {
    if (proofs.length > RECHECK_PROOFS_MAX)
      throw badUsage(`a recheck can have ${RECHECK_PROOFS_MAX} proofs`);
    const clients = gate.routedBy(caller);
    const rights = proofs.map((key) => clients.callerOf({ key, address: '' }).rights());
    const { stage, audit } = securityOf(parts.metadata());
    const auditsData = (audit?.data ?? 'off') !== 'off';
    const reply = { epoch: epoch(), stage, auditsData, rights: rights.map(rightsToMessage) };
    return Promise.resolve(reply);
  });
  listener.server.addService(LoginsService, {
    checkLogin: unary(env, async (request, _ms, by) => {
      const { proof, caller } = await logIn(env, parts, { request, sender: by.caller });
      const call = requestedIn(request);
      const refusal = authorizeNeed(caller, call.need);
      if (refusal !== undefined) gate.refused(caller, call, refusal);
      return { epoch: epoch(), proof, rights: rightsToMessage(caller.rights()) };
    }),
    recheckLogins: (call, respond) => {
      const connection = listener.connectionOf(call);
      if (connection !== undefined)
        noteRouter(connection, call.request.anonymousClients, clock.monotonicMs());
      recheck(call, respond);
    },
  } satisfies LoginsServer);
}

function requestedIn({ refused }: LoginRequest): RequestedCall {
  if (refused === undefined) return { method: 'CheckLogin', need: VIEW };
  const { namespace, isWrite } = refused;
  return {
    method: isWrite ? 'Put' : 'Get',
    need: { action: isWrite ? 'write' : 'read', namespace },
  };
}

/** @throws KvError KV_USAGE */
async function logIn(
  { gate }: ClientServiceEnv,
  { authenticator, metadata }: LoginsParts,
  { request, sender }: { readonly request: LoginRequest; readonly sender: Caller },
): Promise<{ readonly proof: string; readonly caller: Caller }> {
  const { address } = request;
  const host = ADDRESS.exec(address)?.[1];
  if (host === undefined) throw badUsage("a client's address must be HOST:PORT");
  let { proof } = request;
  if (proof === '') {
    const verified = await authenticator.verify(request, host);
    if (verified.kind === 'failed')
      return {
        proof,
        caller: new Caller({ ...verified, router: sender.asRouter() }, address, metadata),
      };
    proof = proofText(verified);
  }
  return { proof, caller: gate.routedBy(sender).callerOf({ key: proof, address }) };
}
