import { KvError } from '../../core/errors.js';
import { unknownNode } from '../../core/metadata/unknown-node.js';
import type { StatusView } from '../../core/views/status-views.js';
import { machineMemoryBytes } from '../../host/machine-limits.js';
import { sharedMemoryBytes } from '../../node/io/config/node-sizes.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { claim, type Claim } from './claim.js';
import type { ControlRequest } from './control-socket.js';
import { prepareCertificates, requireSecure, tlsFlags } from './dev-certificates.js';
import {
  DEV_CLUSTER,
  devPaths,
  hasIdentity,
  isSecure,
  nodeName,
  nodeNumber,
  type DevPaths,
} from './dev-dir.js';
import { devHint } from './dev-hint.js';
import { readDevState, writeDevState, type DevState } from './dev-state.js';
import { NodeProcess } from './node-process.js';
import { freePorts, recordedPorts, RedisPorts, samePorts, defaultPorts } from './ports.js';

const DEFAULT_NODES = 3;
const STOP_MS = 12_000;
const AGREE_MS = 30_000;
const MOVING_MS = 600_000;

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
  readonly mode: DevState['mode'];
  readonly binary: string;
  readonly probe: ClusterProbe;
  /** Called once when a shutdown request arrives on the socket. */
  readonly onDown: () => void;
}

/** Starts, monitors and stops the node processes of one local cluster. */
export class Supervisor {
  readonly #options: SupervisorOptions;
  readonly #paths: DevPaths;
  readonly #redisPorts = new RedisPorts();
  #nodes: readonly NodeProcess[] = [];
  #claim: Claim | undefined;
  readonly #abort = new AbortController();
  /** True during startup and while nodes are being added. */
  #isGrowing = true;
  #stopping = false;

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
    return { version: 1, dir, pid: process.pid, mode, nodes };
  }

  /** Drains and stops all nodes within 12 s. Idempotent. */
  async stop(): Promise<void> {
    this.#stopping = true;
    this.#abort.abort();
    await Promise.all(this.#nodes.map((node) => node.stop(STOP_MS)));
    const claimed = this.#claim;
    // Without the claim, the directory and its state may belong to another supervisor.
    if (claimed === undefined) return;
    this.#claim = undefined;
    if (this.#nodes.length > 0) this.#record();
    await claimed.release();
  }

  /** Kills all nodes immediately, without draining. */
  async killAll(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.kill()));
  }

  async #up(): Promise<void> {
    const { dir, nodes: wanted = 0 } = this.#options;
    const old = readDevState(this.#paths.stateFile)?.nodes ?? [];
    const known = old.filter((node) => hasIdentity(dir, node.name));
    if (this.#options.secure === true && known.length > 0) requireSecure(dir);
    // A node that exited on its own may have left the cluster. Restarting it reveals that.
    this.#refuseFewer(wanted, known.filter(({ state }) => state !== 'exited').length);
    await this.#make(known.map(({ name }) => name));
    const left = await this.#startMembers(wanted);
    const members = this.#nodes.length;
    this.#refuseFewer(wanted, members);
    const fallback = old.length === 0 ? DEFAULT_NODES : old.length - left;
    const joiners = await this.#make(this.#freeNames((wanted === 0 ? fallback : wanted) - members));
    await this.#add(joiners);
    await this.#agreed();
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
    throw new KvError(
      'KV_USAGE',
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

  /** Adds nodes to the supervised set. */
  async #make(names: readonly string[]): Promise<readonly NodeProcess[]> {
    const old = readDevState(this.#paths.stateFile)?.nodes ?? [];
    const nodes: NodeProcess[] = [];
    for (const name of names) {
      const recorded = old.find((node) => node.name === name);
      const wanted =
        recorded === undefined ? defaultPorts(nodeNumber(name)) : recordedPorts(recorded);
      const { dir, binary } = this.#options;
      const changed = (): void => {
        if (!this.#stopping) this.#record();
      };
      const ports = hasIdentity(dir, name)
        ? await samePorts(name, wanted)
        : await freePorts(wanted);
      const redis = { port: await this.#redisPorts.take(), others: this.#redisPorts };
      nodes.push(new NodeProcess({ dir, name, binary, changed, ports, redis }));
    }
    this.#nodes = [...this.#nodes, ...nodes];
    await this.#certify(names);
    return nodes;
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
    const initial = ['--initial-nodes', String(joiners.length)];
    if (this.endpoints().length === 0)
      await this.#start(first, ['--init', ...initial, '--cluster-name', DEV_CLUSTER]);
    else rest.unshift(first);
    const seeds = this.endpoints().join(',');
    await Promise.all(rest.map((node) => this.#start(node, ['--join', seeds])));
  }

  /**
   * Starts a node.
   * @throws KvError KV_NOT_READY during shutdown, when nothing would stop the node again
   */
  async #start(node: NodeProcess, extra: readonly string[]): Promise<void> {
    if (this.#stopping) throw new KvError('KV_NOT_READY', 'this local cluster is stopping');
    const memory = String(sharedMemoryBytes(this.#nodes.length, machineMemoryBytes()));
    await node.start([...extra, '--memory', memory, ...tlsFlags(this.#options.dir, node.name)]);
  }

  /** Waits until all running nodes are serving. Other members may be down. */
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
      (status) => status.ring.agreed >= names.length && names.every((name) => serves(status, name)),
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
      case 'start':
        this.#node(request.node).mustNotRun();
        await this.#start(this.#node(request.node), []);
        break;
      case 'kill':
        this.#node(request.node).mustRun();
        await this.#node(request.node).kill();
        break;
      case 'pause':
        this.#node(request.node).pause();
        break;
      case 'resume':
        this.#node(request.node).resume();
        break;
    }
    return this.state();
  }

  #node(name: string): NodeProcess {
    const node = this.#nodes.find((one) => one.name === name);
    if (node !== undefined) return node;
    throw unknownNode(
      name,
      this.#nodes.map((one) => one.name),
    );
  }

  #record(): void {
    writeDevState(this.#paths.stateFile, this.state());
  }
}
