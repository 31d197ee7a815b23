import { execFile } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '../../src/client/grpc/connect.js';
import { KvError } from '../../src/core/errors.js';
import { assert } from '../../src/stdx/assert.js';
import { earlierBuild, RELEASE_0_3_0 } from '../../test/support/processes/earlier-build.js';
import type { Mode } from './history.js';
import { PeerProxy } from './peer-proxy.js';
import { defaultEnvironment, Server, type Build } from './server.js';
import { Volume } from './volume.js';

/** Redis clients use the serial namespace too. */
export const NAMESPACES: Readonly<Record<Mode, string>> = {
  lww: 'default',
  serial: 'redis',
  siblings: 'siblings',
};
export const FIRST_NODES = 3;
/** The node whose disk can be frozen. */
export const ON_VOLUME = 'n3';
const SETTLE_MS = 90_000;
const POLL_MS = 250;

export async function oldBuild(): Promise<Build> {
  return { launcher: await earlierBuild(RELEASE_0_3_0), isOld: true };
}

/** The nodes and the router under test, with the means to cut their links and freeze a disk. */
export class Cluster {
  readonly dir = mkdtempSync(join(tmpdir(), 'kv-bench-'));
  readonly build: Build;
  /** The current members, oldest first. */
  readonly nodes: Server[] = [];
  /** All nodes that ever ran, and the router. */
  readonly servers = new Map<string, Server>();
  volume: Volume | undefined;
  readonly #proxies = new Map<Server, PeerProxy>();
  /** On loopback addresses of its own, no other program takes the ports of a stopped node. */
  readonly #network = `127.${randomInt(1, 255)}`;
  readonly #logs: string;
  readonly #run: AbortController;

  constructor(
    { build, logs }: { readonly build: string; readonly logs: string | undefined },
    run: AbortController,
  ) {
    this.build = { launcher: join(build, 'bin/run.js'), isOld: false };
    this.#logs = logs ?? this.dir;
    this.#run = run;
    process.once('exit', () => {
      for (const server of this.servers.values()) server.signal('SIGKILL');
    });
  }

  get endpoints(): string {
    return this.nodes
      .slice(0, FIRST_NODES)
      .map(({ addresses }) => addresses.listen)
      .join();
  }

  /** Returns the reason if this machine cannot freeze a disk. */
  async mountVolume(): Promise<string | undefined> {
    const volume = await Volume.mount(join(this.dir, 'volume'));
    if (typeof volume === 'string') return volume;
    this.volume = volume;
    return undefined;
  }

  /** Forms the cluster from nodes of `build`, and returns its router. */
  async form(build: Build): Promise<Server> {
    while (this.nodes.length < FIRST_NODES) await this.addNode(build);
    await this.settled();
    for (const mode of ['serial', 'siblings'] as const)
      await this.command('namespace', 'create', NAMESPACES[mode], '--mode', mode);
    const router = this.#add('router', `${this.#network}.0.1`, [
      'router',
      '--join',
      this.endpoints,
    ]);
    await router.start(this.build);
    return router;
  }

  /** A node advertises the host of its client port. Its proxy has the peer port on that host. */
  async addNode(build: Build): Promise<void> {
    const number = this.#proxies.size + 1;
    const name = `n${number}`;
    const [host, hidden] = [
      `${this.#network}.${number % 256}.1`,
      `${this.#network}.${number % 256}.2`,
    ];
    const proxy = new PeerProxy();
    const port = await proxy.listen(host, hidden);
    const parent = (name === ON_VOLUME ? this.volume?.dir : undefined) ?? this.dir;
    const node = this.#add(name, host, [
      ...['node', 'start', '--name', name, '--host', name, '--data-dir', join(parent, name)],
      ...['--peer-listen', `${hidden}:${port}`],
      ...(number === 1 ? ['--init'] : ['--join', this.endpoints]),
    ]);
    this.#proxies.set(node, proxy);
    await node.start(build);
    this.nodes.push(node);
  }

  /** Cuts the links between a node and exactly these peers. */
  cut(node: Server, peers: readonly Server[]): void {
    const cuts = this.nodes.map((owner) => {
      const proxy = this.#proxies.get(owner);
      assert(proxy !== undefined, 'every node has a proxy');
      if (owner === node) return proxy.cut(peers.map(({ pid }) => pid));
      return proxy.cut(peers.includes(owner) ? [node.pid] : []);
    });
    const count = cuts.reduce((sum, one) => sum + one);
    if (count < peers.length)
      throw new Error(`found only ${count} connections of ${node.name} to cut`);
  }

  /** Runs an operator's command with the build under test. */
  command(...words: readonly string[]): Promise<void> {
    const args = [this.build.launcher, ...words, '-e', this.endpoints, '--timeout', '30s'];
    const options = {
      env: defaultEnvironment(),
      signal: this.#run.signal,
      killSignal: 'SIGKILL',
    } as const;
    return new Promise((resolve, reject) => {
      execFile(process.execPath, args, options, (error, stdout, stderr) => {
        if (error === null) resolve();
        else
          reject(
            new Error(
              `kv ${words.join(' ')} exited with ${error.code ?? error.signal}:\n${stdout}${stderr}`,
            ),
          );
      });
    });
  }

  /** Waits until every node is ready and sees all others up, so that faults do not overlap. */
  async settled(): Promise<void> {
    const deadlineMs = performance.now() + SETTLE_MS;
    for (const node of this.nodes)
      for (
        let why = await this.#unsettled(node);
        why !== undefined;
        why = await this.#unsettled(node)
      ) {
        if (performance.now() > deadlineMs) throw new Error(`${node.name} did not recover: ${why}`);
        await sleep(POLL_MS, undefined, { signal: this.#run.signal });
      }
  }

  async remove(): Promise<void> {
    // A process cannot exit while it waits for a frozen disk.
    const stops = [...this.servers.values()].map((server) => server.stop('SIGKILL'));
    await Promise.all([...stops, this.volume?.release()]);
    for (const proxy of this.#proxies.values()) proxy.close();
    rmSync(this.dir, { recursive: true, force: true });
  }

  async #unsettled(node: Server): Promise<string | undefined> {
    if (!(await node.isReady())) return 'it is not ready';
    try {
      const client = await connect(node.addresses.listen);
      const { ring, nodes } = await client
        .askNode(node.endpoint('listen'), (calls, ms) => calls.status(ms, { complete: true }))
        .finally(() => void client.close());
      const absent = this.nodes.find(
        ({ name }) => !nodes.some((one) => one.name === name && one.liveness === 'up'),
      );
      if (absent !== undefined) return `it does not see ${absent.name} up`;
      return ring.agreed < this.nodes.length ? 'the nodes do not agree on the ring' : undefined;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      return error.message;
    }
  }

  #add(name: string, host: string, command: readonly string[]): Server {
    const files = {
      readyFile: join(this.dir, `${name}.json`),
      logFile: join(this.#logs, `${name}.log`),
    };
    rmSync(files.logFile, { force: true });
    const server = new Server({ name, host, command, run: this.#run, ...files });
    this.servers.set(name, server);
    return server;
  }
}
