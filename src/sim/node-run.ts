import { createMeasures, type Measures } from '../measures/thread-sampler.js';
import type { KvNode } from '../node/node.js';
import { assert } from '../stdx/assert.js';
import type { MetricsRecorder } from './recorders.js';
import type { SimMachine } from './sim-machine.js';
import type { SimProcess } from './sim-process.js';

export interface NodeRunParts {
  readonly machine: SimMachine;
  readonly process: SimProcess;
  readonly metrics: MetricsRecorder;
}

/** One run of a node on its machine, from launch until it exits or is killed. */
export class NodeRun {
  readonly machine: SimMachine;
  readonly process: SimProcess;
  readonly metrics: MetricsRecorder;
  readonly measures: Measures;
  #node: KvNode | undefined;
  #error: Error | undefined;
  #listeners: (() => void)[] = [];

  constructor({ machine, process, metrics }: NodeRunParts) {
    this.machine = machine;
    this.process = process;
    this.metrics = metrics;
    this.measures = createMeasures(process);
  }

  /** The node, once it is up. */
  get node(): KvNode {
    assert(this.#node !== undefined, `${this.machine.name} is not up`);
    return this.#node;
  }

  isUp(): boolean {
    return this.#node !== undefined && this.process.alive();
  }

  /** The error that stopped the node or prevented it from starting, if any. */
  ended(): Error | undefined {
    return this.#error;
  }

  /**
   * Resolves when the node is serving.
   * @throws the error that stopped the node or prevented it from starting
   */
  up(): Promise<void> {
    return new Promise((resolve, reject) => {
      const settle = (): void => {
        if (this.#error !== undefined) reject(this.#error);
        else if (this.#node !== undefined) resolve();
        else this.#listeners.push(settle);
      };
      settle();
    });
  }

  /** Records that the node is serving. */
  markServing(node: KvNode): void {
    this.#node = node;
    this.#notify();
  }

  /** Records that the node exited with an error. */
  failed(error: Error): void {
    this.#error ??= error;
    this.#notify();
  }

  #notify(): void {
    for (const listener of this.#listeners.splice(0)) listener();
  }
}
