import { createHash, randomBytes } from 'node:crypto';
import { cpSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect } from 'vitest';
import { KvClient } from '../../../src/client/client.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import { KvError } from '../../../src/core/errors.js';
import type { StorageView } from '../../../src/core/views/storage-views.js';
import { replacing } from '../../../src/sim/run/replacing.js';
import { eachAtOnce } from '../../../src/stdx/at-once.js';
import { nodeArguments, readyFile, whenReady, type RealNode } from '../processes/real-node.js';
import type { SmallDisk } from '../processes/small-disk.js';
import type { Stage } from '../processes/stage.js';

export const MIB = 1024 * 1024;
export const PATIENCE = { timeout: 600_000, interval: 250 };
const DAY_MS = 86_400_000;
const AT_ONCE = 256;

/** What a node stores. */
export interface Shape {
  readonly mode: 'lww' | 'serial' | 'siblings';
  readonly keyBytes: number;
  readonly valueBytes: number;
  /** Enough for a store of about 32 MiB. */
  readonly records: number;
}

/** Three of four records go into `doomed`, so that each segment holds some of both namespaces. */
export function namespaceOf(record: number): 'kept' | 'doomed' {
  return record % 4 === 0 ? 'kept' : 'doomed';
}

/**
 * Deletes what is left, up to the first refusal. One delete goes ahead, because refused crowds would
 * empty the client's retry budget, and it would then send only ten a second to a node that has room.
 */
export async function deleteUntilRefused<Key>(
  left: Set<Key>,
  hadRoomFor: (key: Key) => Promise<boolean>,
): Promise<void> {
  let hasRoom = true;
  const remove = async (key: Key): Promise<void> => {
    if (hasRoom && (await hadRoomFor(key))) left.delete(key);
    else hasRoom = false;
  };
  const [first] = left;
  if (first !== undefined) await remove(first);
  if (first !== undefined && !left.has(first)) await eachAtOnce([...left], AT_ONCE, remove);
}

/** The node `n1`, whose data directory is a folder of the stage or lies on a small disk. */
export class FullNode {
  readonly stage: Stage;
  readonly shape: Shape;
  readonly node: RealNode;
  readonly client: KvClient;

  private constructor(stage: Stage, shape: Shape, { node, behindMs }: Started) {
    const env = systemEnv();
    const clock = replacing(env.clock, { wallMs: () => Date.now() - behindMs });
    const transport = new GrpcClientTransport(env, {});
    this.stage = stage;
    this.shape = shape;
    this.node = node;
    this.client = new KvClient({
      ...env,
      clock,
      transport,
      endpoints: [node.client],
      timeoutMs: 60_000,
    });
  }

  /** Starts a new cluster whose clock is a day behind, so that what it writes is old at the next start. */
  static async yesterday(stage: Stage, shape: Shape): Promise<FullNode> {
    const script = `const { now } = Date; Date.now = () => now() - ${DAY_MS};`;
    const nodeOptions = ['--import', `data:text/javascript,${script}`];
    const process = stage.kv(nodeArguments(stage, 'n1', ['--init']), { nodeOptions });
    const node = await whenReady(stage, 'n1', process);
    const started = new FullNode(stage, shape, { node, behindMs: DAY_MS });
    for (const name of ['kept', 'doomed'])
      await started.kv(`namespace create ${name} --mode ${shape.mode} --replication 1`);
    await started.kv('cluster settings --hint-window 10s --tombstone-grace 1m');
    return started;
  }

  /** Puts a copy of a stopped node's data directory on a disk. */
  static copy(from: Stage, disk: SmallDisk): void {
    const filter = (path: string): boolean => basename(path) !== 'ballast';
    cpSync(join(from.dir, 'n1'), join(disk.outside, 'n1'), { recursive: true, filter });
  }

  static async start(stage: Stage, shape: Shape, disk: SmallDisk): Promise<FullNode> {
    const flags = ['--data-dir', join(disk.dir, 'n1'), '--trust', 'copy'];
    rmSync(readyFile(stage, 'n1'), { force: true });
    const node = await whenReady(stage, 'n1', disk.kv(nodeArguments(stage, 'n1', flags)));
    return new FullNode(stage, shape, { node, behindMs: 0 });
  }

  get log(): string {
    return this.node.process.stdout + this.node.process.stderr;
  }

  /** Runs a command against the node, which must succeed. */
  async kv(line: string): Promise<string> {
    const end = await this.stage.command([...line.split(' '), '-e', this.node.ready.listen]);
    expect(end.code, `kv ${line}\n${end.stdout}${end.stderr}`).toBe(0);
    return end.stdout;
  }

  storage(): Promise<StorageView> {
    return this.client.askNode(this.node.client, (node, ms) => node.storage(ms));
  }

  /** Keys do not compress, as ids do not. */
  keyOf(record: number): string {
    const hash = createHash('shake128', { outputLength: this.shape.keyBytes });
    return hash.update(String(record)).digest('base64url').slice(0, this.shape.keyBytes);
  }

  async forEach(
    only: 'kept' | 'doomed' | 'all',
    visit: (record: number) => Promise<unknown>,
  ): Promise<void> {
    const records = Array.from({ length: this.shape.records }, (_, record) => record);
    const wanted = records.filter((record) => only === 'all' || namespaceOf(record) === only);
    await eachAtOnce(wanted, AT_ONCE, async (record) => {
      await visit(record);
    });
  }

  async put(record: number, ttlMs?: number): Promise<void> {
    const options = { namespace: namespaceOf(record), ttlMs };
    await this.client.put(this.keyOf(record), randomBytes(this.shape.valueBytes), options);
  }

  async delete(record: number): Promise<void> {
    const [key, namespace] = [this.keyOf(record), namespaceOf(record)];
    const read =
      this.shape.mode === 'siblings' ? await this.client.get(key, { namespace }) : undefined;
    await this.client.delete(key, { namespace, context: read?.context });
  }

  async count(namespace: string): Promise<number> {
    const keys: unknown[] = [];
    for await (const key of this.client.scan({ namespace, keysOnly: true })) keys.push(key);
    return keys.length;
  }

  /** Whether the node itself takes new values. @throws KvError if its store has failed */
  async acceptsWrites(): Promise<boolean> {
    const { writesRefused } = await this.storage();
    if (this.log.includes('KV_STORE_FAILED')) throw new KvError('KV_STORE_FAILED', this.log);
    return writesRefused === '';
  }

  async stop(): Promise<void> {
    await this.client.close();
    await this.node.process.stop();
  }
}

interface Started {
  readonly node: RealNode;
  readonly behindMs: number;
}
