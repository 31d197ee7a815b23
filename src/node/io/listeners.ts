import { KvError } from '../../core/errors.js';
import type { NodeAddresses } from '../../core/metadata/cluster-metadata.js';
import { memberOf } from '../../core/metadata/member-of.js';
import type { MetadataSource } from '../../core/security/caller.js';
import type { DiagnosticsView } from '../../core/views/node-views.js';
import type { HostPort } from '../../host/host-port.js';
import type { MeasuredEnv } from '../../measures/thread-sampler.js';
import { AuditLog } from '../../server/audit/audit-log.js';
import {
  listenHttp,
  type HttpFacade,
  type HttpListener,
} from '../../server/metrics/http-server.js';
import type { PrometheusMetrics } from '../../server/metrics/prometheus-metrics.js';
import type { RedisPort } from '../../server/redis/redis-port.js';
import { guardedPorts } from '../../server/settings/server-config.js';
import type { Inbound } from '../../server/tls/tls-inbound.js';
import { LevelDisk } from '../../store/io/api.js';
import { StarvationGate } from '../admission/starvation-gate.js';
import { readIdentity } from '../identity/identity-file.js';
import type { KvNode } from '../node.js';
import { auditCalls } from '../security/io/audit-calls.js';
import { PortSecurity } from '../security/io/port-security.js';
import { adminFacade } from './admin-facade.js';
import type { DescribedSettings } from './config/describe-settings.js';
import { tlsDirOf, type NodeConfig } from './config/node-config.js';
import { GrpcClientServer } from './grpc/grpc-client-server.js';
import { GrpcTransport } from './grpc/grpc-transport.js';
import { metricsGuard } from './http/metrics-access.js';
import { nodeRedisPort } from './redis/node-redis-port.js';
import type { SeedEnv } from './seeds.js';
import { SlowRequests } from './slow-requests.js';

export interface Listeners {
  readonly client: GrpcClientServer;
  readonly peers: GrpcTransport;
  readonly http: HttpListener;
  readonly redis: RedisPort | undefined;
  readonly redisAddress: HostPort | undefined;
  readonly tls: PortSecurity;
  readonly audit: AuditLog;
  readonly addresses: NodeAddresses;
}

/** What the ports know of the node behind them. They open first, so that probes get an answer. */
interface ListenerParts {
  readonly env: Pick<MeasuredEnv, 'clock' | 'meter' | 'sampler' | 'random' | 'log' | 'facts'> & {
    readonly metrics: PrometheusMetrics;
  };
  /** Undefined until the node has started. */
  readonly node: () => KvNode | undefined;
  readonly settings: () => DescribedSettings;
  /** The error that clients get until the node exists. */
  readonly starting: () => KvError;
}

/** Opens the ports for clients, peers, HTTP and Redis. @throws KvError as `bind` and `loadTls` */
export async function openListeners(
  config: NodeConfig & { readonly pageBudgetBytes: number },
  parts: ListenerParts,
): Promise<Listeners> {
  const { env, node, starting } = parts;
  const metadata: MetadataSource = () => node()?.metadata.current()?.metadata;
  const { dataDir, diskReserveBytes: reserveBytes } = config;
  const audit = new AuditLog({ ...env, dataDir, reserveBytes, metadata });
  const tls = await loadTls(config, { ...env, audit });
  const slow = new SlowRequests(env, node);
  const gate = new StarvationGate({
    ...env,
    isStarved: () => env.sampler.pauses.isStarved,
    execute: (request, remainingMs, done) => {
      const running = node();
      if (running === undefined) done(starting());
      else running.execute(request, remainingMs, done);
    },
  });
  const client = new GrpcClientServer({
    ...env,
    ...tls.listener('client'),
    metadata,
    maxClients: config.maxClients,
    pageBudgetBytes: config.pageBudgetBytes,
    observer: audit,
    notStarted: () => (node() === undefined ? starting() : undefined),
    facade: {
      execute: (request, { remainingMs }, done) => gate.execute(request, remainingMs, done),
      clusterId: () => node()?.clusterId() ?? '',
      slow: slow.own,
      ...adminFacade({
        slow,
        node,
        starting,
        clock: env.clock,
        diagnostics: (_, isLoggedIn = false) =>
          diagnosticsOf(parts, isLoggedIn || config.metricsAccess !== 'certificate'),
        audit: auditCalls({ ...env, audit, starting, metadata: () => node()?.metadata }),
      }),
    },
  });
  const peers = new GrpcTransport({
    ...env,
    ...tls.listener('peer'),
    gate: tls.gate,
    dcOf: (nodeId) => memberOf(metadata() ?? { members: [] }, nodeId)?.dc,
  });
  const redis =
    config.redis.listen &&
    nodeRedisPort({
      ...env,
      ...tls.listener('redis'),
      release: env.facts.release,
      audit,
      node,
      starting,
      config: config.redis,
      gate: client.gate,
      slow: slow.own,
    });
  return await bind(
    config,
    { client, peers, redis, tls, audit },
    httpFacade(config, { tls, redis }, parts),
  );
}

/** Binds all ports, or none. @throws KvError KV_ADDRESS_IN_USE, KV_CONFIG_INVALID */
async function bind(
  config: NodeConfig,
  servers: Omit<Listeners, 'http' | 'addresses' | 'redisAddress'>,
  facade: HttpFacade,
): Promise<Listeners> {
  const { client, peers, redis, tls } = servers;
  let http: HttpListener | undefined;
  try {
    const clientPort = await client.listen(config.listen);
    const peerPort = await peers.listen(config.peerListen);
    http = await listenHttp(config.httpListen, facade, tls.listener('http'));
    const { listen } = config.redis;
    const redisAddress = listen && redis && { host: listen.host, port: await redis.listen() };
    const bound = [
      { ...config.listen, port: clientPort },
      { ...config.peerListen, port: peerPort },
      ...(redisAddress === undefined ? [] : [redisAddress]),
    ];
    const connections = (): Inbound[] => [...client.connections(), ...(redis?.connections() ?? [])];
    tls.start({ client: { connections }, peers, http, bound });
    const addresses = { host: config.advertise, clientPort, peerPort, httpPort: http.port };
    return { ...servers, http, addresses, redisAddress };
  } catch (error) {
    client.close();
    redis?.close();
    await peers.close();
    await http?.close();
    throw error;
  }
}

/** @throws KvError KV_CONFIG_INVALID unless the certificate files are absent or this node's */
export async function loadTls(
  config: NodeConfig,
  env: Pick<MeasuredEnv, 'clock' | 'log' | 'metrics' | 'audit'>,
): Promise<PortSecurity> {
  const known = await readIdentity(new LevelDisk(config.dataDir));
  const settings = {
    path: tlsDirOf(config),
    isExplicit: config.tlsDir !== undefined,
    name: known?.name ?? config.name ?? config.defaultName,
    cluster: known === undefined && config.init ? config.clusterName : undefined,
    guarded: guardedPorts(config),
  };
  return new PortSecurity(settings, env);
}

export function seedEnv(env: SeedEnv, tls: PortSecurity): SeedEnv {
  return { ...env, security: tls.gate.dial(true).security };
}

function httpFacade(
  { metricsAccess }: NodeConfig,
  { tls, redis }: Pick<Listeners, 'tls' | 'redis'>,
  { env: { metrics }, node, starting }: ListenerParts,
): HttpFacade {
  return {
    metrics: async () => {
      await node()?.refreshHealth();
      return { contentType: metrics.registry.contentType, body: await metrics.registry.metrics() };
    },
    refuseMetrics: metricsGuard(metricsAccess, tls, () => node()?.metadata.current()?.metadata),
    awaitedData: () => node()?.awaitedData(),
    missingPeers: () => node()?.missingPeers(),
    notReady: () => {
      const running = node();
      if (running === undefined) return starting().message;
      if (redis !== undefined) redis.isChecked = true;
      return running.readiness.refusesClients()?.message ?? (redis && running.readiness.notice());
    },
  };
}

async function diagnosticsOf(
  { env: { metrics }, node, settings }: ListenerParts,
  isAllowed: boolean,
): Promise<DiagnosticsView> {
  if (!isAllowed)
    throw new KvError('KV_FORBIDDEN', 'log in to read settings and metrics (--metrics-access)');
  await node()?.refreshHealth();
  const { settings: given, derived } = settings();
  return {
    settings: [...given, ...derived].map(({ from, ...one }) => ({ source: from, ...one })),
    metrics: await metrics.registry.metrics(),
  };
}

export async function closeListeners(listeners: Listeners): Promise<void> {
  const { client, peers, http, redis, tls, audit } = listeners;
  tls.stop();
  redis?.close();
  client.close();
  await peers.close();
  await http.close();
  await audit.close();
}
