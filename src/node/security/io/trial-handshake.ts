import { once } from 'node:events';
import { duplexPair } from 'node:stream';
import { connect, createServer, type TLSSocket } from 'node:tls';
import type { HolderKind } from '../../../core/security/security-state.js';
import type { TlsFiles } from '../../../server/tls/tls-acceptor.js';

const HANDSHAKE_MS = 30_000;

/**
 * Uses a certificate at both ends of a handshake in memory, and returns OpenSSL's objection to it,
 * if any. Only a handshake applies all of an authority's limits, such as its name constraints.
 */
export async function trialHandshake(
  files: TlsFiles,
  kind: HolderKind,
): Promise<string | undefined> {
  const options = { minVersion: 'TLSv1.3', rejectUnauthorized: false, ...files } as const;
  const server = createServer({ requestCert: true, ...options });
  const [socket, served] = duplexPair();
  const client = connect({ socket, checkServerIdentity: () => undefined, ...options });
  const signal = AbortSignal.timeout(HANDSHAKE_MS);
  const ends = Promise.all([
    once(server, 'secureConnection', { signal }) as Promise<[TLSSocket]>,
    once(client, 'secureConnect', { signal }),
  ]);
  server.emit('connection', served);
  // Both ends are in memory and hold no socket, so neither needs to be closed.
  const [[accepted]] = await ends;
  const verifiers = kind === 'user' ? [accepted] : [accepted, client];
  const rejection = verifiers.find(({ authorized }) => !authorized)?.authorizationError;
  return rejection === undefined ? undefined : String(rejection);
}
