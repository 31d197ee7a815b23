import { KvError } from '../../core/errors.js';
import { unknownNode } from '../../core/metadata/unknown-node.js';
import type { StatusView } from '../../core/views/status-views.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { claim, type Claim } from './claim.js';
import type { ControlRequest } from './control-socket.js';
import { devPaths, hasIdentity, nodeName, nodeNumber, type DevPaths } from './dev-dir.js';
import { devHint } from './dev-hint.js';
import { readDevState, writeDevState, type DevState } from './dev-state.js';
import { NodeProcess } from './node-process.js';
import { freePorts, recordedPorts, samePorts, usualPorts } from './ports.js';

const DEFAULT_NODES = 3;
const STOP_MS = 12_000;
const AGREE_MS = 30_000;
const MOVING_MS = 600_000;

/** Questions to the cluster that the supervisor needs answered; given by the command, which has a client. */
export interface ClusterProbe {
  /** The view of any node that answers. @throws KvError when none does */
  status(endpoints: readonly string[]): Promise<StatusView>;
  /** Waits until `accept` likes the status. @throws KvError KV_NOT_READY after `timeoutMs` without a plan, or when aborted */
  until(
    endpoints: readonly string[],
    accept: (status: StatusView) => boolean,
    limit: {
      readonly timeoutMs: number;
      /** So long at most while a plan moves data. */
      readonly movingMs: number;
      readonly signal: AbortSignal;
      /** What to try when they do not agree. */
      readonly hints: readonly string[];
    },
  ): Promise<StatusView>;
}

export interface SupervisorOptions {
  readonly dir: string;
  /** Undefined: as many as there were, or three. */
  readonly nodes: number | undefined;
  readonly fresh: boolean;
  readonly mode: DevState['mode'];
  readonly binary: string;
  readonly probe: ClusterProbe;
  /** Called once, when somebody asked over the socket to stop everything. */
  readonly onDown: () => void;
}

/** Starts, watches and stops the node processes of the local cluster of one directory. */
export class Supervisor {
  readonly #options: SupervisorOptions;
  readonly #paths: DevPaths;
  #nodes: readonly NodeProcess[] = [];
  #claim: Claim | undefined;
  readonly #abort = new AbortController();
  /** Until it is up, and while nodes are added. */
  #isGrowing = true;
  #stopping = false;

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.#paths = devPaths(options.dir);
  }

  /** Brings the cluster up; after a failure, or a `stop` meanwhile, nothing is left running. @throws KvError */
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

  /** Drains and ends all nodes, at the latest after 12 s; harmless when called again. */
  async stop(): Promise<void> {
    this.#stopping = true;
    this.#abort.abort();
    await Promise.all(this.#nodes.map((node) => node.stop(STOP_MS)));
    const claimed = this.#claim;
    // Without it the directory, and what is recorded there, may be of another supervisor.
    if (claimed === undefined) return;
    this.#claim = undefined;
    if (this.#nodes.length > 0) this.#record();
    await claimed.release();
  }

  /** Ends all nodes at once, without a drain. */
  async killAll(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.kill()));
  }

  async #up(): Promise<void> {
    const { dir, nodes: wanted = 0 } = this.#options;
    const old = readDevState(this.#paths.stateFile)?.nodes ?? [];
    const known = old.filter((node) => hasIdentity(dir, node.name));
    // One that ended by itself may have left the cluster: that is found out when it starts.
    this.#refuseFewer(wanted, known.filter(({ state }) => state !== 'exited').length);
    await this.#make(known.map(({ name }) => name));
    const left = await this.#startMembers();
    const members = this.#nodes.length;
    this.#refuseFewer(wanted, members);
    const usual = old.length === 0 ? DEFAULT_NODES : old.length - left;
    const newcomers = await this.#make(this.#freeNames((wanted === 0 ? usual : wanted) - members));
    await this.#add(newcomers);
    await this.#agreed();
  }

  /** Adds nodes to the cluster that runs, until there are so many; the plan that lets them in has ended then. @throws KvError */
  async #grow(wanted: number): Promise<void> {
    if (this.#isGrowing)
      throw new KvError('KV_NOT_READY', 'nodes are being added to this local cluster already');
    const members = this.#nodes.length;
    this.#refuseFewer(wanted, members);
    this.#isGrowing = true;
    let newcomers: readonly NodeProcess[] = [];
    try {
      newcomers = await this.#make(this.#freeNames(wanted - members));
      await this.#add(newcomers);
      await this.#agreed();
    } catch (error) {
      // Who did not start is no node of it; who waits to join, or joins, goes on.
      this.#nodes = this.#nodes.filter((node) => !newcomers.includes(node) || node.running());
      throw error;
    } finally {
      this.#isGrowing = false;
    }
  }

  /** @throws KvError KV_USAGE when there are more members than nodes are wanted: they do not leave by themselves */
  #refuseFewer(wanted: number, members: number): void {
    const { dir } = this.#options;
    if (wanted === 0 || wanted >= members) return;
    throw new KvError(
      'KV_USAGE',
      `this local cluster has ${members} nodes, not ${wanted}; --fresh deletes its data and starts a new one`,
      { hints: [devHint(dir, `kv dev up -n ${members}`)] },
    );
  }

  /** Names that no node has, or had: the directory of one that has left is not ours to delete. */
  #freeNames(count: number): readonly string[] {
    const names: string[] = [];
    for (let number = 1; names.length < count; number++) {
      const name = nodeName(number);
      if (!hasIdentity(this.#options.dir, name)) names.push(name);
    }
    return names;
  }

  /** Adds nodes to those that are watched. */
  async #make(names: readonly string[]): Promise<readonly NodeProcess[]> {
    const old = readDevState(this.#paths.stateFile)?.nodes ?? [];
    const nodes: NodeProcess[] = [];
    for (const name of names) {
      const recorded = old.find((node) => node.name === name);
      const wanted =
        recorded === undefined ? usualPorts(nodeNumber(name)) : recordedPorts(recorded);
      const { dir, binary } = this.#options;
      const changed = (): void => {
        if (!this.#stopping) this.#record();
      };
      const ports = hasIdentity(dir, name)
        ? await samePorts(name, wanted)
        : await freePorts(wanted);
      nodes.push(new NodeProcess({ dir, name, binary, changed, ports }));
    }
    this.#nodes = [...this.#nodes, ...nodes];
    return nodes;
  }

  /** Starts those that were there before; who has left the cluster is watched no more. Gives how many these are. */
  async #startMembers(): Promise<number> {
    const refusals = new Map<NodeProcess, KvError>();
    await Promise.all(
      this.#nodes.map(async (node) => {
        try {
          await this.#start(node, []);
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

  /** The first newcomer of an empty cluster begins it; the others enter through it, all at once. */
  async #add(newcomers: readonly NodeProcess[]): Promise<void> {
    const [first, ...rest] = newcomers;
    if (first === undefined) return;
    if (this.endpoints().length === 0)
      await this.#start(first, ['--init', '--cluster-name', 'dev']);
    else rest.unshift(first);
    const seeds = this.endpoints().join(',');
    await Promise.all(rest.map((node) => this.#start(node, ['--join', seeds])));
  }

  /** Nobody would stop a node that starts after the others were. @throws KvError KV_NOT_READY then */
  async #start(node: NodeProcess, extra: readonly string[]): Promise<void> {
    if (this.#stopping) throw new KvError('KV_NOT_READY', 'this local cluster is stopping');
    await node.start(extra);
  }

  /** Waits until all that run serve; others may belong to the cluster too, and be down. */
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
    // Whoever reads it finds no node running any more.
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
