import { spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePorts, Servers } from '../peers/contender.js';

const INSTALLED = '../../../.cache/redis-tools/conda/bin/valkey-server';
const PROGRAMS = [
  'redis-server',
  'valkey-server',
  fileURLToPath(new URL(INSTALLED, import.meta.url)),
];

/** A primary and two replicas, each of which syncs every write. */
export interface SyncedRedis {
  /** Such as `Valkey 9.1.0`. */
  readonly name: string;
  readonly port: number;
  readonly servers: Servers;
}

/** Starts Redis or Valkey. Returns undefined if neither is installed. */
export async function startSyncedRedis(): Promise<SyncedRedis | undefined> {
  const program = PROGRAMS.find((one) => spawnSync(one, ['--version']).error === undefined);
  if (program === undefined) return undefined;
  const version = spawnSync(program, ['--version'], { encoding: 'utf8' }).stdout;
  const servers = new Servers();
  const ports = await freePorts(3);
  const [port = 0] = ports;
  for (const own of ports) {
    const dir = join(servers.directory, `${own}`);
    mkdirSync(dir);
    servers.start(program, [
      ...['--bind', '127.0.0.1', '--port', `${own}`, '--dir', dir, '--save', ''],
      ...['--appendonly', 'yes', '--appendfsync', 'always', '--repl-diskless-sync-delay', '0'],
      ...(own === port ? [] : ['--replicaof', '127.0.0.1', `${port}`]),
    ]);
  }
  await servers.logged('Finished with success', 2);
  return { name: version.replace(/ server v=(\S+).*/s, ' $1'), port, servers };
}
