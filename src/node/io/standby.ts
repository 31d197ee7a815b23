import { once } from 'node:events';
import { rename } from 'node:fs/promises';
import { connect, createServer, type Socket } from 'node:net';
import { dirname, resolve } from 'node:path';
import { pipeline } from 'node:stream';
import { KvError } from '../../core/errors.js';
import type { Logger } from '../../env/log.js';
import { pause } from '../../env/pause.js';
import { syncDirectory } from '../../host/directories.js';
import type { HostPort } from '../../host/host-port.js';
import { SystemClock } from '../../host/system-clock.js';
import { bind, listenHttp } from '../../server/metrics/http-server.js';
import { PrometheusMetrics } from '../../server/metrics/prometheus-metrics.js';
import { SystemRandom } from '../../server/process/system-random.js';
import { errorMessage } from '../../stdx/as-error.js';
import type { NodeConfig } from './config/node-config.js';
import { loadTls, seedEnv } from './listeners.js';
import { failuresIn, isRevocation, querySeeds, viewsIn } from './seeds.js';

const POLL_MS = 1_000;
const DIAL_MS = 1_000;
const MAX_RELAYED = 4_096;

/**
 * Waits until the cluster accepts the certificate of a removed node again, and then moves the
 * directory of its old identity aside. Once the cluster has confirmed that it has no member of this
 * name, the process is ready, so that it uses up no disruption budget. A balancer then sends it
 * clients, which it relays to members.
 * @throws KvError KV_ADDRESS_IN_USE, KV_CONFIG_INVALID, KV_DATA_DIR_UNUSABLE
 */
export async function standBy(config: NodeConfig, log: Logger, oldId?: string): Promise<void> {
  const env = { clock: new SystemClock(), random: new SystemRandom(), log };
  const tls = await loadTls(config, { ...env, metrics: new PrometheusMetrics() });
  const { join, advertise, listen, redis } = config;
  const own = join.findIndex(({ host, port }) => host === advertise && port === listen.port);
  const others = join.filter((_, at) => at !== own);
  // Only earlier addresses, so that two standbys cannot relay to each other.
  const targets = own < 0 ? join : join.slice(0, own);
  let refusedGeneration = 0;
  let isSpare = false;
  const facade = {
    metrics: () => Promise.resolve({ contentType: 'text/plain', body: '' }),
    refuseMetrics: () => undefined,
    notReady: () => (isSpare && targets.length > 0 ? undefined : 'the node waits to rejoin'),
  };
  const http = await listenHttp(config.httpListen, facade, tls.listener('http'));
  const closers: (() => void)[] = [];
  try {
    closers.push(await relay(listen, targets));
    const redisTargets = targets.map(({ host }) => ({ host, port: redis.listen?.port ?? 0 }));
    if (redis.listen !== undefined) closers.push(await relay(redis.listen, redisTargets));
    for (;;) {
      await pause(env.clock, POLL_MS);
      tls.directory.reload();
      if (isSpare && tls.directory.generation() === refusedGeneration) continue;
      const responses = await querySeeds(others, seedEnv(env, tls));
      const revocations = failuresIn(responses).filter(isRevocation);
      isSpare = revocations.some(({ reason }) => reason === 'spare-revoked');
      refusedGeneration = tls.directory.generation();
      // A seed that has not applied the removal still accepts the old certificate.
      const isAccepted = viewsIn(responses).some(({ nodes }) =>
        nodes.every(({ nodeId, membership }) => nodeId !== oldId || membership === 'removed'),
      );
      if (isAccepted && revocations.length === 0) break;
    }
  } finally {
    for (const close of closers) close();
    await http.close();
  }
  if (oldId !== undefined) await moveAside(resolve(config.dataDir), oldId, log);
}

/** Deletes nothing, because a node that was removed as dead may have the only copy of a write. */
async function moveAside(dataDir: string, nodeId: string, log: Logger): Promise<void> {
  const aside = `${dataDir}.removed-${nodeId}`;
  await rename(dataDir, aside).catch((cause: unknown) => {
    const message = `--rejoin cannot move the old data aside (${errorMessage(cause)}): move the contents of ${dataDir} elsewhere, and start again`;
    throw new KvError('KV_DATA_DIR_UNUSABLE', message, { cause });
  });
  await syncDirectory(dirname(dataDir));
  log.warn(
    `joining as a new node: the old data is now in ${aside}; it may hold the only copy of a write, so check your data before you delete it`,
  );
}

/** Passes each connection to the first target that accepts it. Returns a function that stops this. */
async function relay(address: HostPort, targets: readonly HostPort[]): Promise<() => void> {
  const clients = new Set<Socket>();
  const options = { noDelay: true, keepAlive: true, allowHalfOpen: true };
  const pass = (client: Socket, [target, ...rest]: readonly HostPort[]): void => {
    if (target === undefined || client.destroyed) return void client.destroy();
    const member = connect({ ...target, ...options });
    once(member, 'connect', { signal: AbortSignal.timeout(DIAL_MS) }).then(
      () => pipeline(client, member, client, () => member.destroy()),
      () => {
        member.destroy();
        pass(client, rest);
      },
    );
  };
  const server = createServer(options, (client) => {
    clients.add(client);
    client.on('error', () => client.destroy()).on('close', () => clients.delete(client));
    pass(client, targets);
  });
  server.maxConnections = MAX_RELAYED;
  await bind(server, address);
  return () => {
    server.close();
    for (const client of clients) client.destroy();
  };
}
