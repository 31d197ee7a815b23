import { KvClient, type ClientOptions } from '../client/client.js';
import type { ClientConnection, ClientTransport, Endpoint } from '../client/transport.js';
import { finishUpgrade } from '../core/metadata/setting-changes.js';
import { DEFAULT_SETTINGS, type ClusterSettings } from '../core/settings.js';
import type { Buggify } from '../env/buggify.js';
import { pause } from '../env/pause.js';
import type { MeasuredEnv } from '../measures/thread-sampler.js';
import { KvNode } from '../node/node.js';
import type { NodeOptions } from '../node/wiring/node-options.js';
import type { NodeIntent } from '../node/wiring/open-directory.js';
import { assert } from '../stdx/assert.js';
import type { LogLimits } from '../store/api/format.js';
import { LogDisk } from '../store/api/open.js';
import { STORE_OPTIONS } from '../store/api/format.js';
import { formCluster } from './formed-cluster.js';
import { followedLog } from './log-view.js';
import { MachineClock } from './machine-clock.js';
import { MemoryDisk } from './memory-disk.js';
import type { DiskStep } from './memory-storage.js';
import { SimNetwork } from './network.js';
import { NodeRun } from './node-run.js';
import { LogRecorder, MetricsRecorder } from './recorders.js';
import type { Scheduler } from './scheduler.js';
import { SeededRandom } from './seeded-random.js';
import { simConnection, type RequestListener, type SimTarget } from './sim-connection.js';
import { addressesOf, clientAddressOf, peerAddressOf, type SimMachine } from './sim-machine.js';
import { SimProcess, type CpuCost } from './sim-process.js';
import { SimRouters } from './sim-router.js';
import type { Survivors } from './survivors.js';

/** Duration of one disk operation on a machine, in ms. Zero means no delay. */
export type DiskDelay = (machine: string, step: DiskStep) => number;

/** Callbacks for node lifecycle events. */
export interface ClusterObserver {
  /** Called before the process runs. May return a wrapped env. */
  launched(run: NodeRun, env: MeasuredEnv): MeasuredEnv;
  up(run: NodeRun): void;
  /** Called when the node fails to start or exits with an error. */
  failed(run: NodeRun, error: Error): void;
}

export interface SimClientOptions extends Partial<
  Pick<
    ClientOptions,
    | 'dc'
    | 'rack'
    | 'endpoints'
    | 'namespace'
    | 'routing'
    | 'timeoutMs'
    | 'failFast'
    | 'clusterChoice'
    | 'onWarning'
    | 'direct'
  >
> {
  readonly onRequest?: RequestListener | undefined;
  /** See `ClientConnection.warmth`. By default every node is warm. */
  readonly warmth?: (node: string) => number;
}

const START_MS = 60_000;
/** Short enough to repair every range many times per run, and within the grace period. */
const REPAIR_CYCLE_MS = 60_000;
const VNODES = 16;
/** The nodes that a client is configured with. It learns the others from them. */
const ENDPOINTS_MAX = 20;
/** A larger cluster starts with all its members, instead of joining them one at a time. */
const JOINING_MAX = 40;
/** Time for such a cluster to start, during which checking it after each event would be wasted. */
const FORMED_START_MS = 3_000;

/** Runs production nodes and clients in virtual time on an in-memory env. */
export class SimCluster {
  readonly scheduler: Scheduler;
  readonly network: SimNetwork;
  readonly random: SeededRandom;
  readonly routers: SimRouters;
  /** Disk latency. Can be changed while nodes are running. */
  diskDelayMs: DiskDelay = () => 0;
  /** Applies to nodes that start later. Without it, work takes no time. */
  cpu: CpuCost | undefined;
  /** Decides buggify points for all nodes. */
  buggify: Buggify = () => false;
  /** When buggify last discarded each node's index, and with it the notes of its feeds. */
  readonly indexDiscardedMs = new Map<string, number>();
  observer: ClusterObserver | undefined;
  /** A machine's location. By default each has a separate host. */
  locationOf: (name: string) => NodeOptions['location'] = (name) => ({
    host: name,
    rack: 'rack1',
    dc: 'dc1',
  });
  /** Settings for the cluster that `boot` creates. */
  settings: ClusterSettings = DEFAULT_SETTINGS;
  /** The machines that start with `--accept-rollback`, until their node is up. */
  readonly acceptingRollback = new Set<string>();
  /** How often the files of each machine's data directory were replaced by a copy. */
  readonly #copies = new Map<string, number>();
  readonly #machines = new Map<string, SimMachine>();
  readonly #runs = new Map<string, NodeRun>();
  #unsettled: NodeRun | undefined;

  /** Small segments keep the collector busy, which triples the cost of a test that writes much. */
  logLimits: LogLimits = SMALL_LOG;

  /** The machines whose node starts with `--accept-loss` until a start succeeds. */
  readonly acceptingLoss = new Set<string>();

  /** Option overrides for nodes started from now on. */
  startOptions: Partial<
    Pick<
      NodeOptions,
      | 'acceptLoss'
      | 'logOrder'
      | 'trust'
      | 'listensFirst'
      | 'handleAdmin'
      | 'backupFiles'
      | 'measurePinned'
      | 'cacheBytes'
      | 'countsKeys'
      | 'gossipIntervalMs'
      | 'initialNodes'
      | 'repairCycleMs'
      | 'scrubCycleMs'
      | 'diskReserveBytes'
      | 'vnodes'
    >
  > = {};

  constructor(scheduler: Scheduler, seed: number) {
    this.scheduler = scheduler;
    this.random = new SeededRandom(seed);
    this.network = new SimNetwork(scheduler, this.random);
    this.routers = new SimRouters({
      scheduler,
      network: this.network,
      random: this.random,
      endpoints: () => this.#endpoints(),
      transport: (process, onRequest) => this.#clientTransport(process, onRequest),
    });
  }

  /** Starts `count` nodes (n1, n2, ...) and waits until they all see each other. */
  async boot(count: number): Promise<readonly NodeRun[]> {
    // The cluster begins in the newest format, unless its settings name one.
    if (this.settings.finishedFormat === undefined) this.settings = finishUpgrade(this.settings, 0);
    await (count > JOINING_MAX ? this.#startFormed(count) : this.#joinInTurn(count));
    await this.scheduler.until(() => this.isSettled(count), START_MS);
    return this.running();
  }

  /** The nodes that are up. */
  running(): readonly NodeRun[] {
    return [...this.#runs.values()].filter((run) => run.isUp());
  }

  /** The nodes that are up or starting. */
  processes(): readonly NodeRun[] {
    return [...this.#runs.values()];
  }

  /** The run of a node that is up. */
  at(name: string): NodeRun {
    const run = this.#runs.get(name);
    assert(run?.isUp() === true, `${name} is not up`);
    return run;
  }

  /** The run of a node that is up or starting, or undefined if it has no process. */
  find(name: string): NodeRun | undefined {
    return this.#runs.get(name);
  }

  machine(name: string): SimMachine {
    return this.#machines.get(name) ?? this.addMachine(name, new MemoryDisk());
  }

  machines(): readonly SimMachine[] {
    return [...this.#machines.values()];
  }

  /**
   * Adds a machine with the given disk, such as a clone or stale image. Replaces any machine of
   * that name, but keeps its clock and log.
   */
  addMachine(name: string, disk: MemoryDisk): SimMachine {
    const known = this.#machines.get(name);
    const clock = known?.clock ?? new MachineClock(() => this.scheduler.nowMs());
    const log = known?.log ?? new LogRecorder();
    const machine = { name, disk, log, addresses: addressesOf(name), clock };
    this.#machines.set(name, machine);
    return machine;
  }

  /** Like `addMachine`, for a copy of the files instead of an image of the whole volume. */
  copyDirectory(name: string, disk: MemoryDisk): void {
    this.addMachine(name, disk);
    this.#copies.set(name, (this.#copies.get(name) ?? 0) + 1);
  }

  /** Sets the addresses of the next node that starts on a machine. */
  moveMachine(name: string, addresses: SimMachine['addresses']): void {
    this.#machines.set(name, { ...this.machine(name), addresses });
  }

  /** Removes a machine that has no running process. */
  removeMachine(name: string): void {
    assert(!this.#runs.has(name), `${name} is still running`);
    this.#machines.delete(name);
  }

  /**
   * Starts a node on its machine and waits until it is serving.
   * @throws KvError from `KvNode.start`, or the fatal error that stopped the node during start-up
   */
  async start(name: string, intent: NodeIntent = { kind: 'restart' }): Promise<NodeRun> {
    const run = this.launch(name, intent);
    await this.scheduler.settle(run.up(), START_MS);
    return run;
  }

  /** Starts a node on its machine without waiting for it. */
  launch(name: string, intent: NodeIntent = { kind: 'restart' }): NodeRun {
    assert(!this.#runs.has(name), `${name} is already running`);
    const machine = this.machine(name);
    const process = new SimProcess(name, this.scheduler, machine.clock);
    process.cpu = this.cpu;
    const run = new NodeRun({ machine, process, metrics: new MetricsRecorder() });
    this.#runs.set(name, run);
    const failed = (error: Error): void => {
      this.#failed(run, error);
    };
    KvNode.start({
      env: this.#envOf(run, failed),
      // On restart the name comes from the data directory, because a clone's machine has a
      // different name.
      name: intent.kind === 'restart' ? undefined : name,
      location: this.locationOf(name),
      addresses: machine.addresses,
      vnodes: VNODES,
      // With few keys, runs would otherwise be too short to take the path of a real copy.
      storage: { ...STORE_OPTIONS, keysPerSeek: 2 },
      repairCycleMs: Math.min(REPAIR_CYCLE_MS, this.settings.graceMs),
      acceptLoss: this.acceptingLoss.has(name),
      acceptRollback: this.acceptingRollback.has(name),
      directoryBirth: () => Promise.resolve(String(this.#copies.get(name) ?? 0)),
      ...this.startOptions,
      intent,
    }).then((node) => {
      if (!process.alive()) return;
      this.acceptingLoss.delete(name);
      this.acceptingRollback.delete(name);
      run.markServing(node);
      this.observer?.up(run);
    }, failed);
    return run;
  }

  /** Simulates SIGKILL or power loss. `left` decides which unsynced writes survive. */
  kill(name: string, left: 'lost' | 'kept' | Survivors = 'lost'): void {
    const run = this.#runs.get(name);
    assert(run !== undefined, `${name} is not running`);
    this.#end(run, left);
  }

  /** Simulates SIGTERM: the node drains, then its process exits. */
  async drain(name: string): Promise<void> {
    const run = this.at(name);
    await run.node.drain();
    if (this.#runs.get(name) === run) this.#end(run, 'lost');
  }

  /** Steps a machine's wall clock. The offset survives restarts. */
  stepClock(name: string, byMs: number): void {
    this.machine(name).clock.jump(byMs);
  }

  /** Isolates a machine in both directions until the network is healed. */
  isolate(name: string): void {
    for (const other of this.#machines.keys()) {
      if (other === name) continue;
      this.network.cut(name, other);
      this.network.cut(other, name);
    }
  }

  /** True if `count` nodes are running at the same epoch and all consider each other up. */
  isSettled(count: number): boolean {
    const nodes = this.running();
    if (nodes.length !== count) return false;
    const epoch = nodes[0]?.node.metadata.current()?.metadata.epoch;
    const agrees = (run: NodeRun): boolean => {
      const view = run.node.admin.describe();
      const others = view.nodes.filter(({ membership }) => membership !== 'removed');
      const all = others.length === count && view.epoch === epoch;
      return all && others.every((other) => other.liveness === 'up');
    };
    // This runs after every event, so start with the node that disagreed last time.
    if (
      this.#unsettled !== undefined &&
      nodes.includes(this.#unsettled) &&
      !agrees(this.#unsettled)
    )
      return false;
    this.#unsettled = nodes.find((run) => !agrees(run));
    return this.#unsettled === undefined;
  }

  /** Creates a client on a separate machine with an independent clock. */
  client(
    name: string,
    options: SimClientOptions = {},
  ): {
    readonly client: KvClient;
    readonly process: SimProcess;
  } {
    const { onRequest, warmth, ...rest } = options;
    const process = new SimProcess(name, this.scheduler);
    const client = new KvClient({
      endpoints: this.#endpoints(),
      transport: this.#clientTransport(process, onRequest, warmth),
      clock: process,
      random: new SeededRandom(this.random.nextU32()),
      clusterChoice: 'first',
      ...rest,
    });
    return { client, process };
  }

  #endpoints(): readonly Endpoint[] {
    return [...this.#machines.keys()].slice(0, ENDPOINTS_MAX).map(clientAddressOf);
  }

  async #startFormed(count: number): Promise<void> {
    const names = Array.from({ length: count }, (_, i) => `n${i + 1}`);
    const { vnodes = VNODES } = this.startOptions;
    const clock = new SimProcess('installer', this.scheduler);
    const parts = { clock, random: this.random, buggify: this.buggify };
    const recordsOf = ({ disk, log }: SimMachine): MeasuredEnv['records'] =>
      new LogDisk({ ...parts, disk, log: log.logger(clock.name) }, this.logLimits);
    const formed = formCluster(this, { names, vnodes, release: SIM_FACTS.release, recordsOf });
    await this.scheduler.settle(formed, START_MS);
    clock.kill();
    for (const name of names) this.launch(name);
    await this.scheduler.advance(FORMED_START_MS);
  }

  async #joinInTurn(count: number): Promise<void> {
    const first = await this.start('n1', {
      kind: 'init',
      clusterName: 'sim',
      settings: this.settings,
    });
    for (let i = 2; i <= count; i++) {
      await this.start(`n${i}`, {
        kind: 'join',
        clusterId: first.node.clusterId(),
        seeds: [peerAddressOf('n1')],
      });
    }
  }

  #envOf(run: NodeRun, fatal: (error: Error) => void): MeasuredEnv {
    const { machine, process, metrics } = run;
    const { name } = machine;
    const { host, peerPort: port } = machine.addresses;
    const random = new SeededRandom(this.random.nextU32());
    const disk = machine.disk.session((step) => this.#holdDisk(process, step));
    const log = machine.log.logger(name);
    const buggify: MeasuredEnv['buggify'] = (point) => {
      const isForced = this.buggify(point);
      if (isForced && point === 'store.rebuilt-index')
        this.indexDiscardedMs.set(name, this.scheduler.nowMs());
      return isForced;
    };
    const logEnv = { disk, clock: process, random, log, buggify, costlyChecks: true };
    const records = new LogDisk(logEnv, this.logLimits);
    const env: MeasuredEnv = {
      clock: process,
      ...run.measures,
      random,
      disk,
      records: followedLog(machine.disk, records),
      transport: this.network.transportOf(process, { host, port }),
      log,
      metrics,
      facts: { loopBusyMs: () => process.loopBusyMs(), ...SIM_FACTS },
      buggify,
      fatal,
    };
    return this.observer?.launched(run, env) ?? env;
  }

  #holdDisk(process: SimProcess, step: DiskStep): Promise<void> | undefined {
    const delayMs = this.diskDelayMs(process.name, step);
    if (delayMs <= 0) return undefined;
    return pause(process, delayMs);
  }

  #failed(run: NodeRun, error: Error): void {
    if (!run.process.alive()) return;
    this.#end(run, 'lost');
    run.failed(error);
    this.observer?.failed(run, error);
  }

  #end(run: NodeRun, left: 'lost' | 'kept' | Survivors): void {
    this.network.kill(run.process);
    run.machine.disk.crash(left);
    this.#runs.delete(run.machine.name);
  }

  #clientTransport(
    process: SimProcess,
    onRequest: SimClientOptions['onRequest'],
    warmth?: SimClientOptions['warmth'],
  ): ClientTransport {
    return {
      connect: (endpoint: Endpoint): ClientConnection => {
        const { network } = this;
        const router = this.routers.dial(endpoint.host);
        const target = (): SimTarget | undefined => {
          const run = this.#runs.get(endpoint.host);
          return run?.isUp() === true ? run : router();
        };
        const connection = simConnection({ endpoint, process, network, target, onRequest });
        if (warmth !== undefined) connection.warmth = () => warmth(endpoint.host);
        return connection;
      },
    };
  }
}

/** Small enough that segments are constantly created, collected and deleted. */
const SMALL_LOG: LogLimits = {
  segmentBytes: { max: 64 * 1024, min: 8 * 1024 },
  placeCacheBytes: 256 * 1024,
  checkpoint: { bytes: 32 * 1024, operations: 300, ms: 30_000 },
  garbage: { from: 0.2, to: 0.35, minBytes: 16 * 1024 },
  removals: 0.1,
  moveBytes: 4 * 1024,
  keyFileShare: 0.8,
};

const SIM_FACTS = {
  pid: 1,
  nodeVersion: '0.0.0',
  release: '0.0.0-sim',
  rssBytes: (): number => 0,
  heapBytes: (): number => 0,
  eventLoopDelayP99Ms: (): number => 0,
};
