import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { connect, type KvClient } from '../../../src/client/package-entry.js';
import { KvError } from '../../../src/core/errors.js';
import { eachAtOnce } from '../../../src/stdx/at-once.js';
import { nodeArguments, readyFile, whenReady, type RealNode } from '../processes/real-node.js';
import { SmallDisk } from '../processes/small-disk.js';
import { Stage } from '../processes/stage.js';
import { deleteUntilRefused, PATIENCE } from './full-node.js';

const AT_ONCE = 256;
/** A disk is full for good once it has refused this many rounds in a row, which take a poll each. */
const REFUSED_ROUNDS = 40;

/** Real nodes, each on a small disk of its own, which clients fill by plain puts. */
export class SmallCluster {
  readonly disks: SmallDisk[] = [];
  /** The keys whose puts were acknowledged. */
  readonly keys: string[] = [];
  client!: KvClient;
  readonly #stage = new Stage();
  #nodes: RealNode[] = [];

  async create(nodes: number, diskBytes: number): Promise<void> {
    for (let at = 1; at <= nodes; at++)
      this.disks.push(await SmallDisk.mount(this.#stage, `disk${at}`, diskBytes));
    await this.start((first) => (first ? ['--join', first.ready.listen] : ['--init']));
  }

  async start(flagsOf: (first?: RealNode) => readonly string[] = () => []): Promise<void> {
    this.#nodes = [];
    for (const [at, disk] of this.disks.entries()) {
      const name = `n${at + 1}`;
      const flags = ['--data-dir', join(disk.dir, name), ...flagsOf(this.#nodes[0])];
      rmSync(readyFile(this.#stage, name), { force: true });
      const process = disk.kv(nodeArguments(this.#stage, name, flags));
      this.#nodes.push(await whenReady(this.#stage, name, process));
    }
    const endpoints = this.#nodes.map(({ ready }) => ready.listen);
    this.client = await connect({ endpoints, timeoutMs: 60_000 });
  }

  async kill(): Promise<void> {
    await this.client.close();
    for (const { process } of this.#nodes) process.signal('SIGKILL');
    for (const { process } of this.#nodes) await process.ended;
  }

  get log(): string {
    return this.#nodes.map(({ process }) => process.stdout + process.stderr).join('');
  }

  /** Puts a new key, and resolves to whether there was room for it. */
  async put(valueBytes: number): Promise<boolean> {
    const key = randomBytes(9).toString('base64url');
    const isStored = await hadRoom(this.client.put(key, randomBytes(valueBytes)));
    if (isStored) this.keys.push(key);
    return isStored;
  }

  /** Puts values, and tries again after each refusal, until the refusals last. */
  async fill(valueBytes: number): Promise<void> {
    let refused = 0;
    const write = async (): Promise<void> => {
      while (await this.put(valueBytes)) refused = 0;
    };
    await expect
      .poll(async () => {
        if (await this.put(valueBytes)) await Promise.all(Array.from({ length: AT_ONCE }, write));
        return ++refused >= REFUSED_ROUNDS || this.log.includes('KV_STORE_FAILED');
      }, PATIENCE)
      .toBe(true);
    expect(this.log).not.toContain('KV_STORE_FAILED');
  }

  /** Reads every hundredth key, and deletes a few. */
  async checkReadsAndDeletes(): Promise<void> {
    const sample = this.keys.filter((_, at) => at % 100 === 0);
    await eachAtOnce(sample, AT_ONCE, async (key) => {
      expect((await this.client.get(key)).found, key).toBe(true);
    });
    for (const key of this.keys.splice(-20)) await this.client.delete(key);
    expect(this.log).not.toContain('KV_STORE_FAILED');
  }

  /** Deletes the older half of the keys. After a refusal, it waits before going on. */
  async deleteHalf(): Promise<void> {
    const left = new Set(this.keys.splice(0, this.keys.length / 2));
    const round = async (): Promise<number> => {
      await deleteUntilRefused(left, (key) => hadRoom(this.client.delete(key)));
      return left.size;
    };
    await expect.poll(round, PATIENCE).toBe(0);
  }

  async clear(): Promise<void> {
    if (this.#nodes.length > 0) await this.client.close();
    await this.#stage.clear();
  }
}

async function hadRoom(change: Promise<unknown>): Promise<boolean> {
  try {
    await change;
    return true;
  } catch (error) {
    if (error instanceof KvError && error.code === 'KV_DISK_FULL') return false;
    throw error;
  }
}
