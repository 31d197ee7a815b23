import { execFileSync } from 'node:child_process';
import { tokenOf } from '../../../src/core/ring/token.js';
import { utf8Decode } from '../../../src/stdx/bytes.js';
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

  const connections: Redis[] = [];
  const connect = (master: number): Redis => {
    const options = { host: '127.0.0.1', port: ports[master], enableAutoPipelining: true };
    const redis = new library.Redis(options);
    connections.push(redis);
    return redis;
  };
  // WAIT blocks its connection, so each put in flight has its own. Readers share one per master.
  const readers = TAGS.map((_, master) => connect(master));
  const idleWriters = TAGS.map((): Redis[] => []);
  const route = (key: Uint8Array): readonly [master: number, name: string] => {
    const master = tokenOf(key) % TAGS.length;
    return [master, `${TAGS[master]}${utf8Decode(key)}`];
  };
  return {
    pids: servers.pids,
    put: async (key, value) => {
      const [master, name] = route(key);
      const redis = idleWriters[master]!.pop() ?? connect(master);
      const [, replicas] = await Promise.all([
        redis.set(name, asBuffer(value)),
        redis.wait(1, 10_000),
      ]);
      idleWriters[master]!.push(redis);
      if (replicas < 1) throw new Error('no replica confirmed the write');
    },
    get: async (key) => {
      const [master, name] = route(key);
      return (await readers[master]!.getBuffer(name)) !== null;
    },
    stop: async () => {
      for (const redis of connections) redis.disconnect();
      await servers.stop();
    },
  };
}
