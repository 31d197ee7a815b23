import type { Endpoint } from '../../client/transport.js';
import type { Random } from '../../env/random.js';
import { namesOf } from '../faults/machine-list.js';
import type { World } from '../run/world.js';
import { clientAddressOf } from '../sim-machine.js';
import type { SimProcess } from '../sim-process.js';
import { LOAD_BALANCER } from '../sim-router.js';
import { pick } from '../workload/key-space.js';

const FAULTS = ['pause', 'pause', 'kill', 'drain', 'cut', 'clock'] as const;
/** Mean time between two faults of one router. */
const CALM_MS = 20_000;
const FAULT_MAX_MS = 8_000;
const CLOCK_JUMP_MS = 400;

export interface RouterOperatorParts {
  readonly world: World;
  readonly random: Random;
  readonly count: number;
  /** Called with each new process, whose clock stamps the writes of unary callers. */
  readonly launched: (process: SimProcess) => void;
}

/** Runs routers r1, r2, ..., and pauses, kills, drains and cuts them off at random. */
export class RouterOperator {
  readonly #parts: RouterOperatorParts;
  readonly #names: readonly string[];
  /** Ends the fault that a router has now. */
  readonly #undo = new Map<string, () => void>();
  #faults = 0;
  #isStopped = false;

  constructor(parts: RouterOperatorParts) {
    this.#parts = parts;
    this.#names = namesOf('r', parts.count);
  }

  get faults(): number {
    return this.#faults;
  }

  /** Starts the routers, and waits until they are ready. */
  async boot(): Promise<void> {
    const { world, launched } = this.#parts;
    for (const name of this.#names) launched((await world.cluster.routers.start(name)).process);
  }

  /** Of every four clients, one uses the nodes, one lists the routers and two have a load balancer. */
  endpointsOf(client: number): readonly Endpoint[] | undefined {
    if (client % 4 === 1) return undefined;
    return client % 4 === 2 ? this.#names.map(clientAddressOf) : [LOAD_BALANCER];
  }

  startFaults(): void {
    for (const name of this.#names) this.#scheduleFault(name);
  }

  /** Ends all faults. A router that is draining restarts afterwards. */
  stop(): void {
    this.#isStopped = true;
    for (const name of this.#names) this.#heal(name);
  }

  #scheduleFault(name: string): void {
    const { world, random } = this.#parts;
    world.cluster.scheduler.after(random.nextFloat() * 2 * CALM_MS, () => {
      if (this.#isStopped) return;
      const kind = pick(FAULTS, random);
      this.#faults += 1;
      world.timeline.add(name, `fault: ${kind}`);
      if (kind === 'drain') void this.#restart(name);
      else this.#inject(name, kind);
    });
  }

  async #restart(name: string): Promise<void> {
    await this.#parts.world.cluster.routers.drain(name);
    this.#launch(name);
    this.#scheduleFault(name);
  }

  #inject(name: string, kind: Exclude<(typeof FAULTS)[number], 'drain'>): void {
    const { world, random } = this.#parts;
    this.#undo.set(name, this.#begin(name, kind));
    // Most faults are short.
    const draw = random.nextFloat();
    world.cluster.scheduler.after(draw * draw * FAULT_MAX_MS, () => {
      this.#heal(name);
      this.#scheduleFault(name);
    });
  }

  #begin(name: string, kind: Exclude<(typeof FAULTS)[number], 'drain'>): () => void {
    const { world, random } = this.#parts;
    const { routers, network } = world.cluster;
    const process = routers.find(name)?.process;
    switch (kind) {
      case 'pause':
        process?.pause();
        return () => process?.resume();
      case 'kill':
        routers.kill(name);
        return () => this.#launch(name);
      case 'cut': {
        // Requests still arrive, so their outcome is unknown to the router.
        const nodes = world.cluster.machines().filter(() => random.nextFloat() < 0.6);
        for (const node of nodes) network.cut(node.name, name);
        return () => {
          for (const node of nodes) network.heal(node.name, name);
        };
      }
      case 'clock': {
        const byMs = Math.round((2 * random.nextFloat() - 1) * CLOCK_JUMP_MS);
        const jump = (ms: number): void => {
          world.clocks.sample();
          process?.jumpClock(ms);
          world.clocks.sample();
        };
        jump(byMs);
        return () => jump(-byMs);
      }
    }
  }

  #heal(name: string): void {
    this.#undo.get(name)?.();
    this.#undo.delete(name);
  }

  #launch(name: string): void {
    const { world, launched } = this.#parts;
    launched(world.cluster.routers.launch(name).process);
    world.timeline.add(name, 'starts');
  }
}
