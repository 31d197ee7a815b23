import type { AnonymousClient, RouterCertificate } from '../../../core/security/security-views.js';
import type { Inbound } from '../../../server/tls/tls-inbound.js';

/**
 * A connection without a recheck for this long no longer counts as a router's. A router's worker
 * rechecks its logins every second, with one node at a time.
 */
const FORGET_MS = 3_000;
const HOSTS_MAX = 32;
const HOST_LENGTH_MAX = 72;

/** A router's latest recheck of its logins on one connection. */
interface Recheck {
  readonly atMs: number;
  readonly anonymousClients: readonly AnonymousClient[];
}

const RECHECKS = new WeakMap<Inbound, Recheck>();

/** Keeps what a router says about its clients, for the node's security report. */
export function noteRouter(
  connection: Inbound,
  clients: readonly AnonymousClient[],
  atMs: number,
): void {
  if (connection.certificate?.kind !== 'router') return;
  const anonymousClients = clients
    .slice(0, HOSTS_MAX)
    .filter(({ host }) => host.length <= HOST_LENGTH_MAX);
  RECHECKS.set(connection, { atMs, anonymousClients });
}

/** Lists the routers that use these connections to recheck logins, and their anonymous clients. */
export function routersOn(
  connections: readonly Inbound[],
  nowMs: number,
): { readonly routers: RouterCertificate[]; readonly anonymousClients: AnonymousClient[] } {
  const routers: RouterCertificate[] = [];
  const anonymousClients: AnonymousClient[] = [];
  for (const connection of connections) {
    const { certificate } = connection;
    const recheck = RECHECKS.get(connection);
    if (certificate === undefined || recheck === undefined || nowMs - recheck.atMs > FORGET_MS)
      continue;
    const { name, authority, validFromMs, expiresMs: expiresAtMs } = certificate;
    routers.push({ name, authority, validFromMs, expiresAtMs, workers: 1 });
    anonymousClients.push(...recheck.anonymousClients);
  }
  return { routers, anonymousClients };
}
