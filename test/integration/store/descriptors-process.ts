/**
 * Uses a data directory while the process has no free descriptor, and prints what happened.
 *
 * Usage: `node --import tsx descriptors-process.ts DIRECTORY`, under a low `ulimit -n`.
 */
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { connect, createServer, type AddressInfo } from 'node:net';
import { devNull } from 'node:os';
import { StoreDamage } from '../../../src/env/store-damage.js';
import { LevelDisk } from '../../../src/node/io/level/level-disk.js';
import { Acceptor } from '../../../src/node/security/io/tls-acceptor.js';

const BYTE = Uint8Array.of(7);
const taken: number[] = [];

function takeAll(): void {
  try {
    for (;;) taken.push(openSync(devNull, 'r'));
  } catch {
    // The limit is reached.
  }
}

function release(count = taken.length): void {
  for (const descriptor of taken.splice(-count)) closeSync(descriptor);
}

function outcome(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => 'done',
    (error: unknown) => (error instanceof StoreDamage ? 'damage' : String(error)),
  );
}

async function connection(): Promise<string> {
  let response = 'refused';
  const acceptor = new Acceptor({
    tls: undefined,
    protocol: 'h2',
    failed: () => undefined,
    serve: (socket) => {
      response = 'served';
      socket.destroy();
    },
  });
  const server = createServer((socket) => acceptor.accept(socket)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  await once(connect((server.address() as AddressInfo).port, '127.0.0.1').resume(), 'close');
  server.close();
  return response;
}

const disk = new LevelDisk(process.argv[2] ?? '');
const log = await disk.openLog('log');
for (const name of ['a', 'b', 'c', 'd']) await log.create(name, BYTE);

takeAll();
const changes = [
  log.create('e', BYTE),
  log.write('a', 1, BYTE),
  log.remove('d'),
  disk.replaceFile('note', BYTE),
].map(outcome);
const starved = await outcome(Promise.resolve(log.read('b', 0, 1)));
release();
const changed = await Promise.all(changes);

await outcome(Promise.resolve(log.read('b', 0, 1)));
takeAll();
const afterEviction = await outcome(Promise.resolve(log.read('c', 0, 1)));
release(8);
const nearLimit = await connection();
release();
const belowLimit = await connection();
await log.close();
console.log(JSON.stringify({ starved, changed, afterEviction, nearLimit, belowLimit }));
