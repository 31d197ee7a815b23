import { setTimeout as sleep } from 'node:timers/promises';
import type { KvClient } from '../../../src/client/client.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';

const KEYS_PER_LOOP = 4;
const EASED_PAUSE_MS = 100;

/**
 * A load of sequential quorum writes and reads. Each loop has its own keys and stops at its first
 * failure.
 */
export class QuorumLoad {
  readonly #client: KvClient;
  readonly #prefix: string;
  readonly #acknowledged = new Map<string, number>();
  readonly #loops: Promise<unknown>;
  readonly #milestones: { readonly at: number; readonly reached: () => void }[] = [];
  readonly #perLoop: number[];
  #operations = 0;
  #stopped = false;
  #isEased = false;

  constructor(client: KvClient, inFlight: number, prefix = 'load') {
    this.#client = client;
    this.#prefix = prefix;
    this.#perLoop = Array.from({ length: inFlight }, () => 0);
    this.#loops = Promise.all(Array.from({ length: inFlight }, (_, i) => this.#loop(i)));
    // `more` and `stop` report the failure when they are called.
    this.#loops.catch(() => undefined);
  }

  /** Operations that have succeeded so far. */
  get operations(): number {
    return this.#operations;
  }

  /** Resolves after `count` more operations, or rejects at the first failure. */
  async more(count: number): Promise<void> {
    const reached = new Promise<void>((resolve) => {
      this.#milestones.push({ at: this.#operations + count, reached: resolve });
    });
    await Promise.race([reached, this.#loops]);
  }

  /** Resolves when every loop has finished its current operation and one more. */
  async renewed(): Promise<void> {
    const goal = this.#perLoop.map((done) => done + 2);
    while (this.#perLoop.some((done, i) => done < goal[i]!)) await this.more(1);
  }

  /** Lowers the rate until `work` ends. */
  async easedDuring(work: Promise<unknown>): Promise<void> {
    this.#isEased = true;
    await work.finally(() => (this.#isEased = false));
  }

  /** Stops the load. Rejects if any operation failed. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#loops;
  }

  /** Returns the keys that do not hold their last acknowledged value. */
  async lost(level = 'quorum'): Promise<readonly string[]> {
    const lost: string[] = [];
    for (const [key, last] of this.#acknowledged) {
      const { value } = await this.#client.get(utf8Encode(key), { level });
      if (value === undefined || utf8Decode(value) !== `${last}`) lost.push(key);
    }
    return lost;
  }

  keys(): readonly string[] {
    return [...this.#acknowledged.keys()];
  }

  async #loop(index: number): Promise<void> {
    for (let i = 0; !this.#stopped; i++) {
      if (this.#isEased) await sleep(EASED_PAUSE_MS);
      const key = `${this.#prefix}-${index}-${i % KEYS_PER_LOOP}`;
      await this.#client.put(utf8Encode(key), utf8Encode(`${i}`), { level: 'quorum' });
      this.#acknowledged.set(key, i);
      this.#count(index);
      const { value } = await this.#client.get(utf8Encode(key), { level: 'quorum' });
      if (value === undefined || utf8Decode(value) !== `${i}`)
        throw new Error(`${key} was acknowledged with ${i}, but a read returned ${String(value)}`);
      this.#count(index);
    }
  }

  #count(loop: number): void {
    this.#perLoop[loop]! += 1;
    this.#operations += 1;
    while (this.#milestones[0] !== undefined && this.#milestones[0].at <= this.#operations)
      this.#milestones.shift()?.reached();
  }
}
