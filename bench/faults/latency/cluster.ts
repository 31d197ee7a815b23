import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { join } from 'node:path';
import { KvClient } from '../../../src/client/client.js';
import { GrpcClientTransport } from '../../../src/client/grpc/grpc-client-transport.js';
import { systemEnv } from '../../../src/client/grpc/system-env.js';
import {
  nodeArguments,
  whenReady,
  type RealNode,
} from '../../../test/support/processes/real-node.js';
import type { Stage } from '../../../test/support/processes/stage.js';
import { ROOT } from '../../../test/support/processes/staged-process.js';

const HERE = join(ROOT, 'bench/faults/latency');

/** A node whose faults can be switched on while it runs. */
export interface Target extends RealNode {
  readonly name: string;
  /** Makes this node coordinate. */
  readonly pinned: KvClient;
  readonly link: { delayMs: number };
  delayDisk(writeMs: number, readMs: number): void;
  occupy(work: string): void;
}

export function clientOf(nodes: readonly RealNode[], routing: 'token' | 'any'): KvClient {
  const env = systemEnv();
  const endpoints = nodes.map(({ client }) => client);
  return new KvClient({ ...env, endpoints, routing, transport: new GrpcClientTransport(env, {}) });
}

/** Starts three nodes. Proxies before their peer ports cost CPU, so only a slow link gets them. */
export async function startTargets(stage: Stage, isProxied: boolean): Promise<readonly Target[]> {
  const library = join(stage.dir, 'slow-disk.so');
  execFileSync('cc', ['-shared', '-fPIC', '-o', library, join(HERE, 'slow-disk.c')]);
  const targets: Target[] = [];
  for (const name of ['n1', 'n2', 'n3']) {
    const [disk, thread] = [join(stage.dir, `${name}.disk`), join(stage.dir, `${name}.thread`)];
    writeFileSync(disk, new Uint8Array(2));
    const link = { delayMs: 0 };
    const flags = [
      ...(targets[0] === undefined ? ['--init'] : ['--join', targets[0].ready.listen]),
      ...(isProxied ? ['--peer-listen', await startProxy(link)] : []),
      ...['--cache-size', '1MiB', '--redis-listen', '127.0.0.1:0'],
    ];
    const started = stage.kv(nodeArguments(stage, name, flags), {
      env: { LD_PRELOAD: library, SLOW_DISK_FILE: disk, BUSY_THREAD_FILE: thread },
      nodeOptions: ['--require', join(HERE, 'busy-thread.cjs')],
    });
    const node = await whenReady(stage, name, started);
    targets.push({
      ...node,
      name,
      link,
      pinned: clientOf([node], 'any'),
      delayDisk: (...delays) => writeFileSync(disk, Uint8Array.from(delays), { flag: 'r+' }),
      occupy: (work) => {
        writeFileSync(thread, work);
        process.kill(started.pid, 'SIGUSR2');
      },
    });
  }
  for (const words of [
    'status --until healthy --nodes 3',
    'namespace create serial --mode serial',
    'namespace create large',
  ]) {
    const { code, stderr } = await stage.command([
      ...words.split(' '),
      '-e',
      targets[0]!.ready.listen,
    ]);
    if (code !== 0) throw new Error(stderr);
  }
  return targets;
}

/** A node advertises the host of its client port, so the proxy listens there. Returns the node's address. */
async function startProxy(link: Target['link']): Promise<string> {
  const server = createServer({ noDelay: true });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const relay = (from: Socket, to: Socket): void => {
    const held: Buffer[] = [];
    from.on('data', (bytes: Buffer) => {
      if (link.delayMs === 0 && held.length === 0) to.write(bytes);
      else if (held.push(bytes) > 0) setTimeout(() => to.write(held.shift() ?? ''), link.delayMs);
    });
    for (const end of ['error', 'close']) from.on(end, () => to.destroy());
  };
  server.on('connection', (dialled) => {
    const onward = connect({ host: '127.0.0.2', port, noDelay: true });
    relay(dialled, onward);
    relay(onward, dialled);
  });
  return `127.0.0.2:${port}`;
}
