import { openLoop } from '../../../src/cli/bench/loops.js';
import { Tally } from '../../../src/cli/bench/tally.js';
import type { KvClient } from '../../../src/client/client.js';
import { eachAtOnce } from '../../../src/stdx/at-once.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { clock } from '../../support/closed-loop.js';

const QUORUM = { level: 'quorum' } as const;
const IN_FLIGHT = 4;
/** A pass over all keys gives up after this long, so that an overloaded cluster still gets its report. */
const PASS_MS = 60_000;
const keyOf = (key: number): Uint8Array => utf8Encode(`key:${key}`);
const textOf = (key: number, count: number): string => `${count} of ${key}`.padEnd(100, '.');

/** Quorum puts and gets. Each key counts its writes, and must show the last acknowledged one or a later one. */
export class CheckedLoad {
  readonly #acknowledged: number[];
  readonly #tried: number[];
  #found = { tally: new Tally(), wrong: new Set<number>() };
  #turn = 0;

  constructor(keys: number) {
    this.#acknowledged = Array.from({ length: keys }, () => 0);
    this.#tried = [...this.#acknowledged];
  }

  async fill(client: KvClient): Promise<void> {
    await this.#eachKey((key) => this.#put(client, key));
  }

  /** Reads every key. A restored cluster need only hold what was acknowledged before its backup. */
  async verify(client: KvClient, least = this.acknowledged()): Promise<void> {
    await this.#eachKey((key) => this.#get(client, key, least));
  }

  acknowledged(): readonly number[] {
    return [...this.#acknowledged];
  }

  /** Sends puts and gets in turn while `work` runs. */
  async during<T>(client: KvClient, perSecond: number, work: () => Promise<T>): Promise<T> {
    const stopped = new AbortController();
    const kindOf = (n: number): string => (n % 2 === 0 ? 'put' : 'get');
    const loop = { clock, perSecond, kindOf, durationMs: Infinity, signal: stopped.signal };
    const running = openLoop({ tally: () => this.#found.tally, ...loop }, (n) =>
      kindOf(n) === 'put'
        ? this.#put(client, this.#turn++ % this.#tried.length)
        : this.#get(client, (this.#turn * 7_919) % this.#tried.length, this.#acknowledged),
    );
    try {
      return await work();
    } finally {
      stopped.abort();
      await running;
    }
  }

  /** Returns the calls and the wrong keys since the last time. */
  take(): { readonly tally: Tally; readonly wrong: ReadonlySet<number> } {
    const found = this.#found;
    this.#found = { tally: new Tally(), wrong: new Set() };
    return found;
  }

  async #eachKey(call: (key: number) => Promise<void>): Promise<void> {
    const { tally } = this.#found;
    const endMs = clock.monotonicMs() + PASS_MS;
    await eachAtOnce(this.#tried.keys(), IN_FLIGHT, async (key) => {
      if (clock.monotonicMs() > endMs) tally.missed += 1;
      else
        await call(key).then(
          () => (tally.succeeded += 1),
          (error: unknown) => tally.fail(error),
        );
    });
  }

  async #put(client: KvClient, key: number): Promise<void> {
    const count = (this.#tried[key]! += 1);
    await client.put(keyOf(key), utf8Encode(textOf(key, count)), QUORUM);
    this.#acknowledged[key] = count;
  }

  async #get(client: KvClient, key: number, least: readonly number[]): Promise<void> {
    const min = least[key]!;
    const { value } = await client.get(keyOf(key), QUORUM);
    const text = value === undefined ? textOf(key, 0) : utf8Decode(value);
    const count = parseInt(text);
    if (count < min || count > this.#tried[key]! || text !== textOf(key, count))
      this.#found.wrong.add(key);
  }
}
