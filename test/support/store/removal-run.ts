import { expect } from 'vitest';
import { SLOT_SIZE, slotOf } from '../../../src/core/ring/token.js';
import { DATA_KEYS } from '../../../src/core/version/data-key.js';
import { versionOfRecord } from '../../../src/core/version/record-codec.js';
import { Prng } from '../../../src/stdx/prng.js';
import type { RemovalRequest } from '../../../src/store/clear/remove-data.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { logBytesOf } from '../../../src/store/log/frame.js';
import { decodeIndexEntry } from '../../../src/store/log/index-entry.js';
import { defined } from '../defined.js';
import { keyAt, type PutShape } from './placed-harness.js';
import { indexEntries, wantedEntries } from './index-contents.js';
import { dropOf, RemovalUnderTest } from './removal-harness.js';
import { turn } from './store-harness.js';

const SLOTS = 40;
const STEPS = 40;

/**
 * Drops namespaces and gives away ranges under writes, garbage collection, crashes and rebuilds, and
 * compares the store with a model after each of them. A range that was given away is written again.
 */
class RemovalRun {
  readonly #prng: Prng;
  readonly #under: RemovalUnderTest;
  /** The acknowledged records, by data key. */
  readonly #model = new Map<string, PutShape>();
  /** The namespace that is dropped next. */
  #doomed = 2;
  #ms = 1;

  constructor(seed: number, under: RemovalUnderTest) {
    this.#prng = new Prng(seed);
    this.#under = under;
  }

  async step(): Promise<void> {
    const draw = this.#prng.int(100);
    if (draw < 45) await this.#write([1, this.#doomed, 100][this.#prng.int(3)]!, 40);
    else if (draw < 57) await this.#remove(dropOf(this.#doomed++));
    else if (draw < 72) await this.#remove(this.#someRange());
    else if (draw < 86) await this.#under.scheduler.advance(this.#prng.int(3_000));
    else await this.#restart();
    await this.#check();
  }

  #someRange(): RemovalRequest {
    const from = this.#prng.int(SLOTS / 2);
    return { namespace: 1, runs: [{ from, to: from + 1 + this.#prng.int(SLOTS - from) }] };
  }

  #draw(namespace: number): PutShape {
    const kind = this.#prng.int(6);
    return {
      namespace,
      token: this.#prng.int(SLOTS) * SLOT_SIZE,
      name: `k${this.#prng.int(3)}`,
      ms: ++this.#ms,
      tombstone: kind === 0,
      value: new Uint8Array(kind < 3 ? 100 : 900),
      ...(kind % 3 === 1 && { expiresAtMs: 1e9 + this.#prng.int(9) }),
    };
  }

  async #write(namespace: number, count: number): Promise<void> {
    const shapes = Array.from({ length: count }, () => this.#draw(namespace));
    // A lone record among those that stay leaves its segment not worth rewriting after the drop.
    if (namespace === 100) shapes.push({ ...this.#draw(this.#doomed), value: new Uint8Array(1) });
    await this.#under.settle(Promise.all(shapes.map((shape) => this.#under.put(shape))));
    for (const shape of shapes) this.#model.set(keyAt(shape).toHex(), shape);
  }

  /** Removes beside late writes, which race with the scan. A crash may interrupt it at any step. */
  async #remove(request: RemovalRequest): Promise<void> {
    const under = this.#under;
    const covers = ({ namespace, token }: PutShape): boolean =>
      namespace === request.namespace &&
      request.runs.some(({ from, to }) => slotOf(token) >= from && slotOf(token) < to);
    under.gate.shut('read', 'sync');
    void under.announce(request)();
    for (let left = this.#prng.int(40); left > 0; left--) {
      const late = this.#draw(request.namespace);
      if (covers(late)) void under.put(late);
      await turn();
      if (under.gate.waiting > 0) await under.gate.release(this.#prng.int(under.gate.waiting));
      else await under.scheduler.advance(1);
    }
    if (this.#prng.int(2) === 0) await this.#restart();
    else {
      await under.gate.open();
      await under.scheduler.advance(1_000);
    }
    await under.settle(under.announce(request)());
    for (const [key, shape] of this.#model) if (covers(shape)) this.#model.delete(key);
  }

  async #restart(): Promise<void> {
    const under = this.#under;
    under.disk.crash(this.#prng.int(2) === 0 ? 'lost' : 'kept');
    await under.gate.open();
    await under.settle(under.reopen());
    if (this.#prng.int(2) === 0) await under.rebuild();
  }

  async #check(): Promise<void> {
    const { disk, store, failures } = this.#under;
    await turn();
    const keys = disk.rawKeys(SHARD_FOLDER, DATA_KEYS);
    const stored = keys.map((key) => [
      key.toHex(),
      versionOfRecord(defined(disk.valueOf(SHARD_FOLDER, key))).ms,
    ]);
    const wanted = [...this.#model].map(([key, { ms }]) => [key, ms]);
    expect(Object.fromEntries(stored), 'the records').toEqual(Object.fromEntries(wanted));
    const liveBytes = keys.reduce(
      (sum, key) =>
        sum +
        logBytesOf(
          key,
          defined(decodeIndexEntry(key, defined(disk.rawValue(SHARD_FOLDER, key)))).place,
        ),
      0,
    );
    expect(store.engine.logFigures().neededBytes, 'the live bytes').toBe(liveBytes);
    expect(indexEntries(this.#under), 'the indexes').toEqual(wantedEntries(this.#under));
    expect(failures, 'the failures').toEqual([]);
  }

  async finish(): Promise<void> {
    const under = this.#under;
    await under.complete();
    const { differing } = await under.settle(under.hashTree.verify());
    expect(differing, 'the hash tree').toEqual([]);
    await under.rebuild();
    await this.#check();
  }
}

/** Runs one seed. @throws if the store differs from the model */
export async function runRemovals(seed: number): Promise<void> {
  const under = await RemovalUnderTest.open();
  const run = new RemovalRun(seed, under);
  for (let step = 0; step < STEPS; step++) await run.step();
  await run.finish();
}
