import { assert } from '../../stdx/assert.js';
import { Prng } from '../../stdx/prng.js';
import { endOf } from './fault-parts.js';
import type { Fault, ScheduledFault } from './fault.js';
import { namesOf } from './machine-list.js';

export interface SchedulePlanOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly clients: number;
  readonly dcs: number;
  /** All faults end by this time. */
  readonly endMs: number;
  /** Tombstone grace period, or Infinity if runs are too short to purge any. */
  readonly graceMs: number;
  /** Caps the durations that `span` draws. */
  readonly spanMaxMs?: number | undefined;
}

/** A per-machine or cluster-wide resource that only one fault can hold at a time. */
export type Hold =
  /** The node is down, about to stop, or possibly still starting. */
  | `away ${string}`
  | `pause ${string}`
  | `clock ${string}`
  | `drift ${string}`
  | `slow ${string}`
  | 'partition'
  /** A link between data centres is cut. */
  | 'link'
  | 'network'
  /** A node has lost data or cannot serve it. */
  | 'damage'
  /** A node's clock is too far off for it to coordinate. Allowed once per run. */
  | 'hour';

/** A schedule under construction: the faults so far, their holds and the random generator. */
export class SchedulePlan {
  readonly chance: Prng;
  readonly nodes: readonly string[];
  readonly clients: readonly string[];
  readonly dcs: readonly string[];
  readonly endMs: number;
  /** Tombstone grace period, or Infinity if runs are too short to purge any. */
  readonly graceMs: number;
  /**
   * The only node that gets corrupt records, so that an unread key never has two corrupt replicas.
   */
  readonly corruptedNode: string;
  readonly #faults: ScheduledFault[] = [];
  readonly #heldUntil = new Map<Hold, number>();
  readonly #spanMaxMs: number;
  #lastEndMs = 0;
  #disturbedUntilMs = 0;
  #quietUntilMs = 0;

  constructor({ seed, nodes, clients, dcs, endMs, graceMs, spanMaxMs }: SchedulePlanOptions) {
    this.chance = new Prng(seed);
    this.nodes = namesOf('n', nodes);
    this.clients = namesOf('c', clients);
    this.dcs = namesOf('dc', dcs);
    this.endMs = endMs;
    this.graceMs = graceMs;
    this.#spanMaxMs = spanMaxMs ?? Infinity;
    this.corruptedNode = this.pick(this.nodes);
  }

  /** A random integer from `min` to `max`, inclusive. */
  between(min: number, max: number): number {
    return min + this.chance.int(max - min + 1);
  }

  /** True with probability 1 / `count`. */
  oneIn(count: number): boolean {
    return this.chance.int(count) === 0;
  }

  pick<T>(items: readonly T[]): T {
    const item = items[this.chance.int(items.length)];
    assert(item !== undefined, 'nothing to pick from');
    return item;
  }

  /** A random duration in the range, capped so that a fault starting at `atMs` ends by `endMs`. */
  span(atMs: number, [minMs, maxMs]: readonly [min: number, max: number]): number {
    return Math.min(this.between(minMs, maxMs), this.#spanMaxMs, this.endMs - atMs);
  }

  /** A random time up to `withinMs` after `atMs`, and before `endMs`. */
  soon(atMs: number, withinMs: number): number {
    return atMs + this.between(0, Math.min(withinMs, Math.max(0, this.endMs - 1 - atMs)));
  }

  add(atMs: number, fault: Fault): void {
    const scheduled = { atMs, fault };
    this.#faults.push(scheduled);
    this.#lastEndMs = Math.max(this.#lastEndMs, endOf(scheduled));
    if (fault.kind !== 'clock-jump' && fault.kind !== 'clock-drift')
      this.#disturbedUntilMs = Math.max(this.#disturbedUntilMs, endOf(scheduled));
  }

  /** True if no fault holds the resource at `atMs`. */
  free(what: Hold, atMs: number): boolean {
    return (this.#heldUntil.get(what) ?? 0) <= atMs;
  }

  hold(what: Hold, untilMs: number): void {
    this.#heldUntil.set(what, Math.max(this.#heldUntil.get(what) ?? 0, untilMs));
  }

  /** The nodes that have been running for at least `forMs` at `atMs`. */
  up(atMs: number, forMs = 0): readonly string[] {
    return this.nodes.filter((node) => this.free(`away ${node}`, atMs - forMs));
  }

  /**
   * When the last fault that stops, partitions or slows a machine ends. Clock faults may last
   * longer.
   */
  disturbedUntilMs(): number {
    return Math.max(this.#disturbedUntilMs, this.#quietUntilMs);
  }

  /** Prevents further faults from starting before `ms`. */
  keepQuietUntil(ms: number): void {
    this.#quietUntilMs = Math.max(this.#quietUntilMs, ms);
  }

  quietUntilMs(): number {
    return this.#quietUntilMs;
  }

  /** When the last planned fault ends. */
  lastEndMs(): number {
    return this.#lastEndMs;
  }

  /** The planned faults in time order. */
  schedule(): readonly ScheduledFault[] {
    return [...this.#faults].sort((a, b) => a.atMs - b.atMs);
  }
}
