import { execFileSync } from 'node:child_process';
import { tokenOf } from '../../src/core/ring/token.js';
import { utf8Decode } from '../../src/stdx/bytes.js';
import {
  asBuffer,
  freePorts,
  needPackage,
  needProgram,
  Servers,
  type Contender,
} from './contender.js';

/** The part of ioredis that is used here. */
interface Redis {
  set(key: string, value: Buffer): Promise<unknown>;
  wait(replicas: number, timeoutMs: number): Promise<number>;
  getBuffer(key: string): Promise<Buffer | null>;
  disconnect(): void;
}

/** Hash tags whose slots belong to the first, second and third master. */
const TAGS = ['{b}', '{c}', '{a}'];
const NODES = 6;

/** Valkey Cluster with three masters and a replica each, without persistence. A put is `SET` and `WAIT 1`. */
export async function startValkey(): Promise<Contender> {
  for (const program of ['valkey-server', 'valkey-cli'])
    needProgram(program, 'install Valkey, for example from conda-forge');
  const library = needPackage('ioredis') as { Redis: new (options: object) => Redis };
  const servers = new Servers();
  const ports = await freePorts(2 * NODES);
  for (let i = 0; i < NODES; i++)
    servers.start('valkey-server', [
      ...['--bind', '127.0.0.1', '--port', `${ports[i]}`, '--cluster-port', `${ports[NODES + i]}`],
      ...['--cluster-enabled', 'yes', '--cluster-config-file', `${i}.conf`],
      ...['--dbfilename', `${i}.rdb`, '--save', '', '--repl-diskless-sync-delay', '0'],
    ]);
  await servers.logged('Ready to accept connections', NODES);
  const addresses = ports.slice(0, NODES).map((port) => `127.0.0.1:${port}`);
  const create = ['--cluster', 'create', ...addresses, '--cluster-replicas', '1', '--cluster-yes'];
  execFileSync('valkey-cli', create, { timeout: 60_000 });
  await servers.logged('Cluster state changed: ok', NODES);

  // WAIT blocks its connection, so each writer has its own. Readers share one per master.
  const connections = new Map<number, Redis>();
  const route = (key: Uint8Array, worker: number): readonly [Redis, string] => {
    const master = tokenOf(key) % TAGS.length;
    const id = worker * TAGS.length + master;
    const redis =
      connections.get(id) ??
      new library.Redis({ host: '127.0.0.1', port: ports[master], enableAutoPipelining: true });
    connections.set(id, redis);
    return [redis, `${TAGS[master]}${utf8Decode(key)}`];
  };
  return {
    pids: servers.pids,
    put: async (key, value, worker) => {
      const [redis, name] = route(key, worker);
      const [, replicas] = await Promise.all([
        redis.set(name, asBuffer(value)),
        redis.wait(1, 10_000),
      ]);
      if (replicas < 1) throw new Error('no replica confirmed the write');
    },
    get: async (key) => {
      const [redis, name] = route(key, 0);
      return (await redis.getBuffer(name)) !== null;
    },
    stop: async () => {
      for (const redis of connections.values()) redis.disconnect();
      await servers.stop();
    },
  };
}
