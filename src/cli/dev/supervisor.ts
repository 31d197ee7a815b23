import { badUsage, KvError } from '../../core/errors.js';
import { unknownNode } from '../../core/metadata/unknown-node.js';
import type { StatusView } from '../../core/views/status-views.js';
import { isChoosingVoters } from '../../core/views/voter-state.js';
import { replaceJsonNow } from '../../host/draft-file.js';
import { machineMemoryBytes } from '../../host/machine-limits.js';
import { sharedMemoryBytes } from '../../node/io/config/node-sizes.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { claim, type Claim } from './claim.js';
import type { ControlRequest } from './control-socket.js';
import { prepareCertificates, requireSecure, tlsFlags } from './dev-certificates.js';
import {
  DEV_CLUSTER,
  DEV_ROUTER,
  devPaths,
  hasIdentity,
  isSecure,
  nodeName,
  nodeNumber,
  nodePaths,
  type DevPaths,
} from './dev-dir.js';
import { devHint } from './dev-hint.js';
import { DevProcess } from './dev-process.js';
import { startsBesideNode } from '../../host/default-endpoints.js';
import { readDevState, type DevNode, type DevState } from '../../host/dev-state.js';
import {
  defaultPorts,
  freePorts,
  loopback,
  recordedPorts,
  RedisPorts,
  routerAddresses,
  samePorts,
} from './ports.js';

const DEFAULT_NODES = 3;
const STOP_MS = 12_000;
const ROUTER_STOP_MS = 5_000;
const ROUTER_REDIS_PORT = 6479;
const AGREE_MS = 30_000;
const MOVING_MS = 600_000;

type NodeProcess = DevProcess<Pick<DevNode, 'listen' | 'peer' | 'http'>>;

/** The cluster queries that the supervisor needs. Supplied by the command, which has a client. */
export interface ClusterProbe {
  /** Returns the status from any reachable node. @throws KvError if none responds */
  status(endpoints: readonly string[]): Promise<StatusView>;
  /**
   * Waits until `accept` returns true.
   * @throws KvError KV_NOT_READY after `timeoutMs` without a plan, or when aborted
   */
  until(
    endpoints: readonly string[],
    accept: (status: StatusView) => boolean,
    limit: {
      readonly timeoutMs: number;
      /** Maximum wait while a plan is moving data. */
      readonly movingMs: number;
      readonly signal: AbortSignal;
      /** Advice to show if the nodes do not agree. */
      readonly hints: readonly string[];
    },
  ): Promise<StatusView>;
}

export interface SupervisorOptions {
  readonly dir: string;
  /** Defaults to the previous number of nodes, or three. */
  readonly nodes: number | undefined;
  readonly fresh: boolean;
  /** Creates the cluster with TLS. It then stays secure until `fresh`. */
  readonly secure?: boolean | undefined;
  /** Also runs a router. Defaults to what the previous run did. */
  readonly router?: boolean | undefined;
  readonly mode: DevState['mode'];
  readonly binary: string;
  readonly probe: ClusterProbe;
  /** Called once when a shutdown request arrives on the socket. */
  readonly onDown: () => void;
}

/** Starts, monitors and stops the processes of one local cluster. */
export class Supervisor {
  readonly #options: SupervisorOptions;
  readonly #paths: DevPaths;
  readonly #redisPorts = new RedisPorts();
  #nodes: readonly NodeProcess[] = [];
  #router: DevProcess | undefined;
  #claim: Claim | undefined;
  readonly #abort = new AbortController();
  /** True during startup and while nodes are being added. */
  #isGrowing = true;
  #stopping = false;
  #isBesideNode = false;

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.#paths = devPaths(options.dir);
  }

  /**
   * Starts the cluster. Leaves nothing running after a failure or a concurrent `stop`.
   * @throws KvError
   */
  async start(): Promise<void> {
    this.#claim = await claim(this.#paths, {
      fresh: this.#options.fresh,
      handle: (request) => this.#handle(request),
    });
    try {
      this.#isBesideNode = await startsBesideNode(this.#options.dir);
      await this.#up();
      this.#isGrowing = false;
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  endpoints(): readonly string[] {
    return this.#nodes.filter((node) => node.running()).map((node) => node.describe().listen);
  }

  state(): DevState {
    const { dir, mode } = this.#options;
    const nodes = this.#nodes.map((node) => node.describe());
    const router = this.#router?.describe();
    const isBesideNode = this.#isBesideNode || undefined;
    return { version: 1, dir, pid: process.pid, mode, nodes, router, isBesideNode };
  }

  /** Drains and stops the router, then all nodes, within 17 s. Idempotent. */
  async stop(): Promise<void> {
    this.#stopping = true;
    this.#abort.abort();
    await this.#router?.stop(ROUTER_STOP_MS);
    await Promise.all(this.#nodes.map((node) => node.stop(STOP_MS)));
    const claimed = this.#claim;
    // Without the claim, the directory and its state may belong to another supervisor.
    if (claimed === undefined) return;
    this.#claim = undefined;
    if (this.#nodes.length > 0) this.#record();
    await claimed.release();
  }

  /** Kills all processes immediately, without draining. */
  async killAll(): Promise<void> {
    await Promise.all(this.#processes().map((one) => one.kill()));
  }

  async #up(): Promise<void> {
    const { dir, nodes: wanted = 0 } = this.#options;
    const previous = readDevState(this.#paths.stateFile);
    const old = previous?.nodes ?? [];
    // Made first, so that a start that fails keeps it in the recorded state.
    if (this.#options.router ?? previous?.router !== undefined) await this.#makeRouter(previous);
    const known = old.filter((node) => hasIdentity(dir, node.name));
    if (this.#options.secure === true && known.length > 0) requireSecure(dir);
    // A node that exited on its own may have left the cluster. Restarting it reveals that.
    this.#refuseFewer(wanted, known.filter(({ state }) => state !== 'exited').length);
    await this.#make(
      known.map(({ name }) => name),
      { mayMove: known.length === 1 },
    );
    const left = await this.#startMembers(wanted);
    const members = this.#nodes.length;
    this.#refuseFewer(wanted, members);
    const fallback = old.length === 0 ? DEFAULT_NODES : old.length - left;
    const joiners = await this.#make(this.#freeNames((wanted === 0 ? fallback : wanted) - members));
    await this.#add(joiners);
    await this.#agreed();
    if (this.#router !== undefined) await this.#startRouter(this.#router);
  }

  async #makeRouter(previous: DevState | undefined): Promise<DevProcess> {
    const addresses = await routerAddresses(previous?.router);
    const command = ['router', '--workers', '1', '--drain-delay', '0s'];
    const redis = loopback(await new RedisPorts(ROUTER_REDIS_PORT).take());
    return (this.#router ??= new DevProcess({
      ...this.#shared(),
      name: DEV_ROUTER,
      command,
      addresses,
      redis,
      mayMove: true,
    }));
  }

  async #startRouter(router: DevProcess): Promise<void> {
    await this.#certify([DEV_ROUTER]);
    this.#refuseWhileStopping();
    const nodes = this.#nodes.map((node) => node.describe().listen);
    await router.start(['--join', nodes.join(','), ...tlsFlags(this.#options.dir, DEV_ROUTER)]);
  }

  /**
   * Grows the running cluster to `wanted` nodes and waits for the join plan to finish.
   * @throws KvError
   */
  async #grow(wanted: number): Promise<void> {
    if (this.#isGrowing)
      throw new KvError('KV_NOT_READY', 'nodes are already being added to this local cluster');
    const members = this.#nodes.length;
    this.#refuseFewer(wanted, members);
    this.#isGrowing = true;
    let joiners: readonly NodeProcess[] = [];
    try {
      joiners = await this.#make(this.#freeNames(wanted - members));
      await this.#add(joiners);
      await this.#agreed();
    } catch (error) {
      // Drop nodes that failed to start. Nodes that are joining or waiting to join keep running.
      this.#nodes = this.#nodes.filter((node) => !joiners.includes(node) || node.running());
      throw error;
    } finally {
      this.#isGrowing = false;
    }
  }

  /**
   * @throws KvError KV_USAGE if there are more than `wanted` members, because the supervisor never
   * removes any
   */
  #refuseFewer(wanted: number, members: number): void {
    const { dir } = this.#options;
    if (wanted === 0 || wanted >= members) return;
    throw badUsage(
      `this local cluster has ${members} nodes, not ${wanted}; --fresh deletes its data and starts a new one`,
      { hints: [devHint(dir, `kv dev up -n ${members}`)] },
    );
  }

  /**
   * Returns names that were never used, so that the directory of a departed node is left intact.
   */
  #freeNames(count: number): readonly string[] {
    const names: string[] = [];
    for (let number = 1; names.length < count; number++) {
      const name = nodeName(number);
      if (!hasIdentity(this.#options.dir, name)) names.push(name);
    }
    return names;
  }

  /** Adds nodes to the supervised set. Members keep their ports, unless no peer expects them there. */
  async #make(names: readonly string[], { mayMove = true } = {}): Promise<readonly NodeProcess[]> {
    const old = readDevState(this.#paths.stateFile)?.nodes ?? [];
    const nodes: NodeProcess[] = [];
    for (const name of names) {
      const recorded = old.find((node) => node.name === name);
      const wanted =
        recorded === undefined ? defaultPorts(nodeNumber(name)) : recordedPorts(recorded);
      const { dir } = this.#options;
      const ports = mayMove ? await freePorts(wanted) : await samePorts(name, wanted);
      const redis = loopback(await this.#redisPorts.take());
      const listen = loopback(ports.client);
      const peer = loopback(ports.peer);
      const http = loopback(ports.http);
      const command = [
        ...['node', 'start', '--name', name, '--data-dir', nodePaths(dir, name).dataDir],
        // Treat each node as a separate host, or all replicas would share one.
        ...['--host', name],
        // A development cluster can grow without operator approval.
        '--commit',
        // The ready file is how the supervisor learns that a node serves.
        ...['--warm-up', '0'],
      ];
      const addresses = { listen, peer, http };
      nodes.push(new DevProcess({ ...this.#shared(), name, command, addresses, redis, mayMove }));
    }
    this.#nodes = [...this.#nodes, ...nodes];
    await this.#certify(names);
    return nodes;
  }

  #shared(): { readonly dir: string; readonly binary: string; readonly changed: () => void } {
    const { dir, binary } = this.#options;
    const changed = (): void => {
      if (!this.#stopping) this.#record();
    };
    return { dir, binary, changed };
  }

  async #certify(names: readonly string[]): Promise<void> {
    const { dir, secure = false } = this.#options;
    if (names.length === 0 || !(secure || isSecure(dir))) return;
    // Without a state file, the next start would take the certificates for someone else's files.
    if (readDevState(this.#paths.stateFile) === undefined) this.#record();
    await prepareCertificates(dir, names);
  }

  /**
   * Restarts the previous members, drops those that have left the cluster, and returns the number
   * dropped.
   */
  async #startMembers(wanted: number): Promise<number> {
    // An earlier start with more nodes may have failed, and left the cluster waiting for them.
    const extra = wanted === 0 ? [] : ['--initial-nodes', String(wanted)];
    const refusals = new Map<NodeProcess, KvError>();
    await Promise.all(
      this.#nodes.map(async (node) => {
        try {
          await this.#start(node, extra);
        } catch (error) {
          if (!(error instanceof KvError && error.code === 'KV_IDENTITY_REMOVED')) throw error;
          refusals.set(node, error);
        }
      }),
    );
    const [first] = refusals.values();
    if (first !== undefined && refusals.size === this.#nodes.length) throw first;
    this.#nodes = this.#nodes.filter((node) => !refusals.has(node));
    return refusals.size;
  }

  /** Joins new nodes concurrently. In an empty cluster, the first node initialises it. */
  async #add(joiners: readonly NodeProcess[]): Promise<void> {
    const [first, ...rest] = joiners;
    if (first === undefined) return;
    // The folder has no other member, so the first node need not listen for one.
    const initial = ['--initial-nodes', String(joiners.length), '--trust', 'init'];
    if (this.endpoints().length === 0)
      await this.#start(first, ['--init', ...initial, '--cluster-name', DEV_CLUSTER]);
    else rest.unshift(first);
    const seeds = this.endpoints().join(',');
    await Promise.all(rest.map((node) => this.#start(node, ['--join', seeds])));
  }

  /** @throws KvError KV_NOT_READY during shutdown, when nothing would stop a new process */
  #refuseWhileStopping(): void {
    if (this.#stopping) throw new KvError('KV_NOT_READY', 'this local cluster is stopping');
  }

  async #start(node: DevProcess, extra: readonly string[]): Promise<void> {
    this.#refuseWhileStopping();
    const memory = String(sharedMemoryBytes(this.#nodes.length, machineMemoryBytes()));
    await node.start([...extra, '--memory', memory, ...tlsFlags(this.#options.dir, node.name)]);
  }

  /** Waits until all running nodes are serving and the voters are chosen. Others may be down. */
  async #agreed(): Promise<void> {
    const names = this.#nodes.filter((node) => node.running()).map(({ name }) => name);
    const serves = ({ nodes }: StatusView, name: string): boolean =>
      nodes.some(
        (node) =>
          node.name === name &&
          node.membership === 'normal' &&
          node.liveness === 'up' &&
          node.report?.ready === true,
      );
    // The nodes will have stopped by the time the user reads this hint.
    const hints = [`tail ${shellQuote(this.#options.dir)}/*/node.log`];
    await this.#options.probe.until(
      this.endpoints(),
      (status) =>
        status.ring.agreed >= names.length &&
        names.every((name) => serves(status, name)) &&
        !isChoosingVoters(status),
      { timeoutMs: AGREE_MS, movingMs: MOVING_MS, signal: this.#abort.signal, hints },
    );
  }

  async #handle(request: ControlRequest): Promise<DevState> {
    switch (request.op) {
      case 'status':
        break;
      case 'down':
        this.#options.onDown();
        break;
      case 'grow':
        await this.#grow(request.nodes);
        break;
      case 'add-router':
        if (this.#isGrowing)
          throw new KvError('KV_NOT_READY', 'nodes are still being added to this local cluster');
        await this.#startRouter(this.#router ?? (await this.#makeRouter(undefined)));
        break;
      case 'start': {
        const named = this.#named(request.node);
        named.mustNotRun();
        await (named === this.#router ? this.#startRouter(named) : this.#start(named, []));
        break;
      }
      case 'kill':
        this.#named(request.node).mustRun();
        await this.#named(request.node).kill();
        break;
      case 'pause':
        this.#named(request.node).pause();
        break;
      case 'resume':
        this.#named(request.node).resume();
        break;
    }
    return this.state();
  }

  #processes(): readonly DevProcess[] {
    return [...this.#nodes, ...(this.#router === undefined ? [] : [this.#router])];
  }

  #named(name: string): DevProcess {
    const all = this.#processes();
    const found = all.find((one) => one.name === name);
    if (found !== undefined) return found;
    if (name !== DEV_ROUTER)
      throw unknownNode(
        name,
        all.map((one) => one.name),
      );
    throw badUsage('this local cluster has no router', {
      hints: [devHint(this.#options.dir, 'kv dev up --router')],
    });
  }

  #record(): void {
    replaceJsonNow(this.#paths.stateFile, this.state());
  }
}
