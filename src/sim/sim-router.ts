import type { ClientTransport, Endpoint } from '../client/transport.js';
import type { ClientRequest } from '../core/operations.js';
import { pause } from '../env/pause.js';
import { Router, type RouterOptions } from '../router/router.js';
import { assert } from '../stdx/assert.js';
import type { SimNetwork } from './network.js';
import { LogRecorder, MetricsRecorder } from './recorders.js';
import type { Scheduler } from './scheduler.js';
import { SeededRandom } from './seeded-random.js';
import { clientAddressOf } from './sim-machine.js';
import { SimProcess } from './sim-process.js';

/** The address of a load balancer in front of all routers. */
export const LOAD_BALANCER = clientAddressOf('balancer');

/** One run of a router, from its launch until it exits or is killed. */
export interface RouterRun {
  readonly process: SimProcess;
  readonly router: Router;
  readonly log: LogRecorder;
  readonly metrics: MetricsRecorder;
}

export interface SimRouterOptions extends Partial<
  Pick<RouterOptions, 'dc' | 'rack' | 'endpoints' | 'clusterId' | 'direct'>
> {
  /** Called before each request is sent to a node. */
  readonly onRequest?: ((request: ClientRequest, host: string) => void) | undefined;
}

export interface SimRoutersParts {
  readonly scheduler: Scheduler;
  readonly network: SimNetwork;
  readonly random: SeededRandom;
  /** The nodes that a router joins by default. */
  readonly endpoints: () => readonly Endpoint[];
  readonly transport: (
    process: SimProcess,
    onRequest: SimRouterOptions['onRequest'],
  ) => ClientTransport;
}

const START_MS = 60_000;
/** Time for the last replies to arrive, which an orderly close of a real socket would deliver. */
const CLOSE_MS = 500;

/** The routers of a simulated cluster. A client reaches one by its name, or through `LOAD_BALANCER`. */
export class SimRouters {
  readonly #parts: SimRoutersParts;
  readonly #runs = new Map<string, RouterRun>();
  /** Routers that have told their clients to leave, and accept no connections. */
  readonly #left = new WeakSet<RouterRun>();
  #turn = 0;

  constructor(parts: SimRoutersParts) {
    this.#parts = parts;
  }

  /** The routers that have a process, whether or not they are ready. */
  running(): readonly RouterRun[] {
    return [...this.#runs.values()];
  }

  find(name: string): RouterRun | undefined {
    return this.#runs.get(name);
  }

  /** Starts a router and waits until it is ready. */
  async start(name: string, options: SimRouterOptions = {}): Promise<RouterRun> {
    const run = this.launch(name, options);
    await this.#parts.scheduler.until(() => run.router.unready() === undefined, START_MS);
    return run;
  }

  /** Starts a router without waiting for it. */
  launch(name: string, { onRequest, ...options }: SimRouterOptions = {}): RouterRun {
    assert(!this.#runs.has(name), `${name} is already running`);
    const { scheduler, random, endpoints, transport } = this.#parts;
    const process = new SimProcess(name, scheduler);
    const log = new LogRecorder();
    const metrics = new MetricsRecorder();
    const router = new Router({
      endpoints: endpoints(),
      transport: transport(process, onRequest),
      clock: process,
      random: new SeededRandom(random.nextU32()),
      log: log.logger(name),
      metrics,
      ...options,
    });
    const run = { process, router, log, metrics };
    this.#runs.set(name, run);
    router.start();
    return run;
  }

  /** Simulates SIGKILL. */
  kill(name: string): void {
    this.#parts.network.kill(this.#at(name).process);
    this.#runs.delete(name);
  }

  /** Simulates SIGTERM. It never resolves if the router is killed meanwhile. */
  async drain(name: string): Promise<void> {
    const run = this.#at(name);
    await run.router.drain({
      leave: () => this.#left.add(run),
      areConnected: () => true,
      areWaiting: () => false,
    });
    await pause(run.process, CLOSE_MS);
    this.kill(name);
  }

  /**
   * Returns a function that finds the router behind one connection to a host. A connection through
   * the load balancer stays with its router until that one leaves or dies.
   */
  dial(host: string): () => RouterRun | undefined {
    let run: RouterRun | undefined;
    return () => {
      if (run === undefined || !this.#accepts(run))
        run = host === LOAD_BALANCER.host ? this.#nextReady() : this.#runs.get(host);
      return run !== undefined && this.#accepts(run) ? run : undefined;
    };
  }

  #accepts(run: RouterRun): boolean {
    return run.process.alive() && !this.#left.has(run);
  }

  #nextReady(): RouterRun | undefined {
    const ready = this.running().filter(({ router }) => router.unready() === undefined);
    return ready.length === 0 ? undefined : ready[this.#turn++ % ready.length];
  }

  #at(name: string): RouterRun {
    const run = this.#runs.get(name);
    assert(run !== undefined, `${name} is not running`);
    return run;
  }
}
