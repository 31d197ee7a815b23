import { spawn, type ChildProcess } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { prepareCertificates, tlsFlags } from '../src/cli/dev/dev-certificates.js';
import { devLogin } from '../src/cli/dev/dev-dir.js';
import { loadTls } from '../src/cli/security/load-login.js';
import { KvClient } from '../src/client/client.js';
import { GrpcClientTransport } from '../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../src/client/grpc/system-env.js';
import type { Endpoint } from '../src/client/transport.js';
import { formatAddress } from '../src/stdx/address.js';

const LAUNCHER = fileURLToPath(new URL('../bin/run.js', import.meta.url));
/** Start-up may include an index rebuild. */
const START_MS = 600_000;
/** Node.js options for the nodes, such as `--cpu-prof`. */
const NODE_ARGS = process.env.BENCH_NODE_ARGS?.match(/\S+/g) ?? [];

/** Node processes on loopback, with fresh data in a temporary directory. */
export interface RealCluster {
  readonly endpoints: readonly Endpoint[];
  /** Of the nodes that run. */
  readonly pids: readonly number[];
  /** Connects to the nodes, or to a router. */
  client(router?: Endpoint): KvClient;
  /** Starts a router, which stops with the cluster. */
  addRouter(
    flags?: readonly string[],
  ): Promise<{ readonly endpoint: Endpoint; readonly pid: number }>;
  /** Empty without the option `redis`. */
  readonly redisPorts: readonly number[];
  directoryOf(name: string): string;
  /** Starts another node, which is staged to join. */
  add(name: string): Promise<void>;
  /** Signals a node and waits for it to exit. */
  kill(name: string, signal: NodeJS.Signals): Promise<void>;
  /** Restarts a stopped node on its previous client and peer ports. */
  restart(name: string, flags?: readonly string[]): Promise<void>;
  stop(): Promise<void>;
}

interface ClusterOptions {
  readonly secure?: boolean;
  readonly keptIn?: string;
  readonly redis?: boolean;
  readonly nodeFlags?: readonly string[];
}

/**
 * Starts `count` nodes from a build and waits until they agree on the ring. `keptIn` is a directory
 * that may hold their data already, and keeps it afterwards.
 */
export async function startRealCluster(
  count: number,
  launcher = LAUNCHER,
  { secure = false, keptIn, redis = false, nodeFlags = [] }: ClusterOptions = {},
): Promise<RealCluster> {
  const dir = keptIn ?? mkdtempSync(join(tmpdir(), 'kv-bench-'));
  const nodes = new Map<string, StartedNode>();
  const routers: StartedNode[] = [];
  const start = async (name: string, flags: readonly string[]): Promise<void> => {
    const listen = ['--listen', `127.0.0.1:${nodes.get(name)?.endpoint.port ?? 0}`];
    const peer = nodes.get(name)?.peer ?? '127.0.0.1:0';
    const ports = ['--peer-listen', peer, '--http-listen', '127.0.0.1:0'];
    if (redis) ports.push('--redis-listen', '127.0.0.1:0');
    if (secure) await prepareCertificates(dir, [name]);
    const all = [...listen, ...ports, ...tlsFlags(dir, name), ...nodeFlags, ...flags];
    nodes.set(name, await startNode(launcher, join(dir, name), all));
  };
  const add = (name: string): Promise<void> =>
    start(name, ['--join', `127.0.0.1:${nodes.get('n1')?.endpoint.port}`]);
  // A benchmark that dies must not leave nodes behind.
  process.once('exit', () => {
    for (const { child } of [...nodes.values(), ...routers]) child.kill('SIGKILL');
    if (keptIn === undefined) rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  });
  await start('n1', ['--init']);
  for (let i = 2; i <= count; i++) await add(`n${i}`);
  const endpoints = [...nodes.values()].map(({ endpoint }) => endpoint);
  const client = (router?: Endpoint): KvClient => {
    const env = systemEnv();
    const transport = new GrpcClientTransport(env, { tls: loadTls(devLogin(dir)) });
    return new KvClient({ ...env, endpoints: router ? [router] : endpoints, transport });
  };
  await agreed(client(), count);
  return {
    endpoints,
    get pids() {
      return [...nodes.values()].flatMap(({ child }) =>
        (child.exitCode ?? child.signalCode) === null ? (child.pid ?? []) : [],
      );
    },
    redisPorts: [...nodes.values()].flatMap(({ redisPort }) => redisPort ?? []),
    client,
    addRouter: async (flags = []) => {
      const own = ['--listen', '127.0.0.1:0', '--drain-delay', '0s', ...flags];
      const command = [launcher, 'router', '--join', endpoints.map(formatAddress).join(), ...own];
      const router = await startServer(command, join(dir, `router${routers.length}`));
      routers.push(router);
      return { endpoint: router.endpoint, pid: router.child.pid ?? 0 };
    },
    directoryOf: (name) => join(dir, name),
    add,
    kill: (name, signal) => ended(nodes.get(name)?.child, signal),
    restart: (name, flags = []) => start(name, flags),
    stop: async () => {
      await Promise.all(
        [...routers, ...nodes.values()].map(({ child }) => ended(child, 'SIGTERM')),
      );
      if (keptIn === undefined) rmSync(dir, { recursive: true, force: true });
    },
  };
}

interface StartedNode {
  readonly child: ChildProcess;
  readonly endpoint: Endpoint;
  readonly peer: string | undefined;
  readonly redisPort: number | undefined;
}

function startNode(launcher: string, dir: string, flags: readonly string[]): Promise<StartedNode> {
  const name = basename(dir);
  const own = ['--name', name, '--host', name, '--data-dir', dir];
  // A restart is measured from the moment at which the node serves. Older builds lack the flag.
  const manifest = readFileSync(join(launcher, '../../oclif.manifest.json'), 'utf8');
  if (manifest.includes('KV_NODE_WARM_UP')) own.push('--warm-up', '0');
  return startServer([launcher, 'node', 'start', ...own, ...flags], dir);
}

/** Starts a node or router, and waits for its ready file beside `path`. */
async function startServer(command: readonly string[], path: string): Promise<StartedNode> {
  const ready = `${path}.json`;
  rmSync(ready, { force: true });
  const child = spawn(
    process.execPath,
    [...NODE_ARGS, ...command, '--ready-file', ready, '--log-level', 'error'],
    { stdio: ['ignore', 'inherit', 'inherit'] },
  );
  const { listen, peer, redis } = await readyAddresses(child, ready);
  const [host = '', port = ''] = listen.split(':');
  const redisPort = redis === undefined ? undefined : Number(redis.split(':')[1]);
  return { child, endpoint: { host, port: Number(port) }, peer, redisPort };
}

export interface ReadyAddresses {
  readonly listen: string;
  readonly peer?: string;
  readonly http: string;
  readonly redis?: string;
}

/** Waits for the ready file of a node or router. */
export async function readyAddresses(child: ChildProcess, file: string): Promise<ReadyAddresses> {
  const deadlineMs = performance.now() + START_MS;
  while (!existsSync(file)) {
    if ((child.exitCode ?? child.signalCode) !== null || performance.now() > deadlineMs)
      throw new Error(`${basename(file, '.json')} did not start`);
    await sleep(20);
  }
  return JSON.parse(readFileSync(file, 'utf8')) as ReadyAddresses;
}

async function agreed(client: KvClient, count: number): Promise<void> {
  const deadlineMs = performance.now() + START_MS;
  for (;;) {
    const status = await client.status();
    if (status.ring.agreed === count && status.nodes.every((node) => node.liveness === 'up')) break;
    if (performance.now() > deadlineMs) throw new Error('the nodes do not agree on the ring');
    await sleep(50);
  }
  client.close();
}

/** Signals a process and waits for it to exit. */
export async function ended(
  child: ChildProcess | undefined,
  signal: NodeJS.Signals,
): Promise<void> {
  if (child?.exitCode !== null || child.signalCode !== null) return;
  const exit = new Promise((resolve) => child.once('exit', resolve));
  child.kill(signal);
  await exit;
}
