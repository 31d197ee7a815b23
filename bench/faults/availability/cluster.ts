import { randomInt } from 'node:crypto';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { assert } from '../../../src/stdx/assert.js';
import {
  earlierBuild,
  LAST_RELEASE,
  RELEASES,
} from '../../../test/support/processes/earlier-build.js';
import { RealCluster } from '../../../test/support/processes/real-cluster.js';
import { whenReady } from '../../../test/support/processes/real-node.js';
import { startRouter } from '../../../test/support/processes/real-router.js';
import { Stage } from '../../../test/support/processes/stage.js';
import { defaultEnvironment } from '../../support/real-cluster.js';
import type { Mode } from './history.js';
import { PeerProxy } from './peer-proxy.js';
import { Server, type Build } from './server.js';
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
  return { launcher: await earlierBuild(RELEASES[LAST_RELEASE]), isOld: true };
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
  /** Whether the cluster uses the formats of the build under test. */
  isFinished = false;
  readonly #stage: Stage;
  readonly #members: RealCluster;
  /** The flags of each node, apart from its addresses. */
  readonly #flags = new Map<Server, readonly string[]>();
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
    const { launcher } = this.build;
    this.#stage = new Stage(undefined, { dir: this.dir, launcher, env: defaultEnvironment() });
    this.#members = new RealCluster(this.#stage);
    process.once('exit', () => void this.#stage.stop('SIGKILL'));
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
    this.isFinished = !build.isOld;
    while (this.nodes.length < FIRST_NODES) await this.addNode(build);
    await this.settled();
    for (const mode of ['serial', 'siblings'] as const)
      await this.command('namespace', 'create', NAMESPACES[mode], '--mode', mode);
    const flags = ['--join', this.endpoints, ...freePorts(`${this.#network}.0.1`)];
    const router = new Server('router', await startRouter(this.#stage, 'router', flags));
    this.#supervise(router, this.build);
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
    const seeds = number === 1 ? ['--init'] : ['--join', this.endpoints];
    const flags = ['--data-dir', join(parent, name), ...seeds];
    const all = [...flags, ...freePorts(host), '--peer-listen', `${hidden}:${port}`];
    this.#run.signal.throwIfAborted();
    const node = new Server(name, await this.#members.startNode(name, all, build.launcher));
    this.#supervise(node, build);
    this.#flags.set(node, flags);
    this.#proxies.set(node, proxy);
    this.nodes.push(node);
  }

  /** Starts a stopped node, and waits for nothing but its ready file. */
  async restart(node: Server, build = this.build): Promise<void> {
    this.#run.signal.throwIfAborted();
    node.process = this.#members.respawn(node.name, this.#flags.get(node), build.launcher);
    this.#supervise(node, build);
    await whenReady(this.#stage, node.name, node.process);
  }

  /** Cuts the links between a node and exactly these peers. */
  cut(node: Server, peers: readonly Server[]): void {
    const cuts = this.nodes.map((owner) => {
      const proxy = this.#proxies.get(owner);
      assert(proxy !== undefined, 'every node has a proxy');
      if (owner === node) return proxy.cut(peers.map(({ process }) => process.pid));
      return proxy.cut(peers.includes(owner) ? [node.process.pid] : []);
    });
    const count = cuts.reduce((sum, one) => sum + one);
    if (count < peers.length)
      throw new Error(`found only ${count} connections of ${node.name} to cut`);
  }

  /** Runs an operator's command with the build under test. */
  async command(...words: readonly string[]): Promise<void> {
    this.#run.signal.throwIfAborted();
    const args = [...words, '-e', this.endpoints, '--timeout', '30s'];
    const { code, signal, stdout, stderr } = await this.#stage.command(args);
    if (code !== 0)
      throw new Error(`kv ${words.join(' ')} exited with ${code ?? signal}:\n${stdout}${stderr}`);
  }

  /** Waits until every node is ready and sees all others up, so that faults do not overlap. */
  async settled(): Promise<void> {
    const deadlineMs = performance.now() + SETTLE_MS;
    await this.#members.agreed(SETTLE_MS);
    for (const node of this.nodes)
      while (!(await node.isReady())) {
        if (performance.now() > deadlineMs) throw new Error(`${node.name} did not become ready`);
        await sleep(POLL_MS, undefined, { signal: this.#run.signal });
      }
  }

  async remove(): Promise<void> {
    // A process cannot exit while it waits for a frozen disk.
    await Promise.all([this.#stage.stop('SIGKILL'), this.volume?.release()]);
    for (const proxy of this.#proxies.values()) proxy.close();
    await this.#stage.clear();
  }

  /** Keeps the log of a server's new process, and ends the run if it exits unexpectedly. */
  #supervise(server: Server, { isOld }: Build): void {
    const { name, process } = server;
    const log = join(this.#logs, `${name}.log`);
    if (!this.servers.has(name)) rmSync(log, { force: true });
    this.servers.set(name, server);
    server.isOld = isOld;
    server.mayExit = false;
    process.copyOutput((text) => appendFileSync(log, text));
    void process.ended.then(({ code, signal }) => {
      if (server.mayExit && (code === 0 || signal === 'SIGKILL')) return;
      const last = (process.stdout + process.stderr).trim().split('\n').slice(-3).join('\n');
      this.#run.abort(new Error(`${name} exited with ${code ?? signal}:\n${last}`));
    });
  }
}

function freePorts(host: string): readonly string[] {
  return ['--listen', '--http-listen', '--redis-listen'].flatMap((flag) => [flag, `${host}:0`]);
}
