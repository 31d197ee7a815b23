import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { prepareCertificates, tlsFlags } from '../../src/cli/dev/dev-certificates.js';
import { devLogin } from '../../src/cli/dev/dev-dir.js';
import { loadTls } from '../../src/cli/security/load-login.js';
import type { KvClient } from '../../src/client/client.js';
import type { Endpoint } from '../../src/client/transport.js';
import { RealCluster as Nodes } from '../../test/support/processes/real-cluster.js';
import { endpointOf } from '../../test/support/processes/real-node.js';
import { startRouter } from '../../test/support/processes/real-router.js';
import { Stage } from '../../test/support/processes/stage.js';
import { isAlive, ROOT, type StagedProcess } from '../../test/support/processes/staged-process.js';

const SETTLE_MS = 600_000;
const QUIET = ['--log-level', 'error'];
/** Node.js options for the nodes, such as `--cpu-prof`. */
const NODE_ARGS = process.env.BENCH_NODE_ARGS?.match(/\S+/g) ?? [];

/** Node processes on loopback, with fresh data in a temporary directory. */
export interface RealCluster {
  readonly endpoints: readonly Endpoint[];
  /** Of the nodes that run. */
  readonly pids: readonly number[];
  /** Connects to the nodes, or to a router. */
  client(router?: Endpoint): KvClient;
  /** Creates a namespace in serial mode, and returns a client that uses it. */
  serialClient(namespace: string): Promise<KvClient>;
  /** Starts a router, which stops with the cluster. */
  addRouter(): Promise<{ readonly endpoint: Endpoint; readonly pid: number }>;
  /** Empty without the option `redis`. */
  readonly redisPorts: readonly number[];
  directoryOf(name: string): string;
  /** Runs a command on the cluster, and returns its output. @throws Error if it fails */
  kv(...words: readonly string[]): Promise<string>;
  /** Returns a metric without labels, from each node that runs. */
  metric(name: string): Promise<number[]>;
  /** Returns the sum of a metric's series, from each node that runs. It is NaN without a series. */
  metricSums(name: string): Promise<number[]>;
  /** Starts another node, which is staged to join. */
  add(name: string): Promise<void>;
  /** Signals a node and waits for it to exit. */
  kill(name: string, signal: NodeJS.Signals): Promise<void>;
  /** Restarts a stopped node on its previous ports. */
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
  launcher = join(ROOT, 'bin/run.js'),
  { secure = false, keptIn, redis = false, nodeFlags = [] }: ClusterOptions = {},
): Promise<RealCluster> {
  const dir = resolve(keptIn ?? mkdtempSync(join(tmpdir(), 'kv-bench-')));
  mkdirSync(dir, { recursive: true });
  const stage = new Stage(undefined, { dir, launcher, env: process.env, nodeOptions: NODE_ARGS });
  // A benchmark that dies must not leave nodes behind.
  process.once('exit', () => {
    void stage.stop('SIGKILL');
    if (keptIn === undefined) rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  });
  // A restart is measured from the moment at which the node serves.
  const warmUp = ['--warm-up', '0'];
  if (secure) await prepareCertificates(dir, ['n1']);
  const nodes = new Nodes(stage, [...QUIET, ...warmUp, ...nodeFlags], {
    tls: loadTls(devLogin(dir)),
  });
  const add = async (name: string): Promise<void> => {
    const flags = name === 'n1' ? ['--init'] : ['--join', nodes.node('n1').ready.listen];
    if (redis) flags.push('--redis-listen', '127.0.0.1:0');
    if (secure) await prepareCertificates(dir, [name]);
    showOutput(await nodes.startNode(name, [...tlsFlags(dir, name), ...flags]));
  };
  for (let i = 1; i <= count; i++) await add(`n${i}`);
  await nodes.agreed(SETTLE_MS);
  const endpoints = nodes.running().map(({ client }) => client);
  const kv: RealCluster['kv'] = (...words) =>
    outputOf(stage.kv([...words, '-e', nodes.endpoints()]));
  return {
    endpoints,
    get pids() {
      return nodes.running().flatMap(({ process: { pid } }) => (isAlive(pid) ? pid : []));
    },
    redisPorts: redis ? nodes.running().map(({ ready }) => endpointOf(ready.redis ?? '').port) : [],
    client: (router) => nodes.client(router ? [router] : endpoints),
    serialClient: async (namespace) => {
      await kv('namespace', 'create', namespace, '--mode', 'serial');
      return nodes.client(endpoints, { namespace });
    },
    addRouter: async () => {
      const flags = ['--join', nodes.endpoints(), '--drain-delay', '0s', ...QUIET];
      const router = await startRouter(stage, 'router', flags);
      showOutput(router);
      return { endpoint: router.client, pid: router.process.pid };
    },
    directoryOf: (name) => join(dir, name),
    kv,
    metric: (name) => Promise.all(nodes.running().map(({ ready }) => metricOf(ready.http, name))),
    metricSums: (name) => Promise.all(nodes.running().map(({ ready }) => sumOf(ready.http, name))),
    add,
    kill: async (name, signal) => {
      await nodes.node(name).process.stop(signal);
    },
    restart: async (name, flags = []) => {
      showOutput(await nodes.restart(name, [...tlsFlags(dir, name), ...flags]));
    },
    stop: async () => {
      await stage.stop('SIGTERM');
      if (keptIn === undefined) await stage.clear();
    },
  };
}

async function outputOf(command: StagedProcess): Promise<string> {
  if ((await command.ended).code === 0) return command.stdout;
  throw new Error(`a command failed: ${command.stdout}${command.stderr}`);
}

async function metricLines(address: string): Promise<readonly string[]> {
  const reply = await fetch(`http://${address}/metrics`, { signal: AbortSignal.timeout(30_000) });
  return (await reply.text()).split('\n');
}

async function sumOf(address: string, name: string): Promise<number> {
  const lines = (await metricLines(address)).filter((one) => one.startsWith(`${name}{`));
  if (lines.length === 0) return NaN;
  return lines.reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(' '))), 0);
}

async function metricOf(address: string, name: string): Promise<number> {
  const line = (await metricLines(address)).find((one) => one.startsWith(`${name} `));
  if (line === undefined) throw new Error(`${address} has no metric ${name}`);
  return Number(line.slice(name.length));
}

function showOutput(server: { readonly process: StagedProcess }): void {
  server.process.copyOutput((text) => process.stderr.write(text));
}

/** The user's settings and current context must not reach a benchmark of the defaults. */
export function defaultEnvironment(): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(([name]) => !name.startsWith('KV_'));
  return { ...Object.fromEntries(kept), XDG_CONFIG_HOME: '/nonexistent' };
}
