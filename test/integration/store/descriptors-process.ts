/**
 * Uses a data directory while the process has no free descriptor, and prints what happened.
 *
 * Usage: `node --import tsx descriptors-process.ts DIRECTORY`, under a low `ulimit -n`.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { connect, createServer, type AddressInfo } from 'node:net';
import { devNull } from 'node:os';
import { setImmediate } from 'node:timers/promises';
import { StoreDamage } from '../../../src/env/store-damage.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { createMeasures } from '../../../src/measures/thread-sampler.js';
import { NodeProcessFacts } from '../../../src/server/process/process-facts.js';
import { TlsAcceptor } from '../../../src/server/tls/tls-acceptor.js';
import { LevelDisk } from '../../../src/store/io/level/level-disk.js';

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
  const acceptor = new TlsAcceptor({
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
const shortage = disk.shortage();
// A node's report must not fail either.
const facts = new NodeProcessFacts('', createMeasures(new SystemClock()).sampler);
facts.rssBytes();
facts.heapBytes();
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

/** Writes and flushes while LevelDB runs out again and again. Returns the number of wrong values. */
async function lostByIndex(): Promise<number> {
  const options = { cacheBytes: 1 << 16, writeBufferBytes: 1 << 16, maxFileBytes: 1 << 20 };
  let index = await disk.openStorage('index', options);
  const values = new Map<string, Buffer>();
  for (let round = 0; round < 12; round++) {
    takeAll();
    if (round % 3 > 0) release(round % 3);
    const writes = Array.from({ length: 60 }, (_, i) => {
      const [key, value] = [`k${round * 20 + (i % 40)}`, randomBytes(4_000)];
      values.set(key, value);
      return index.write([{ type: 'put', key: Buffer.from(key), value }], { sync: i % 7 === 0 });
    });
    const done = Promise.all([...writes, index.flush()]).then(() => true);
    while (disk.shortage() === undefined && !(await Promise.race([done, setImmediate(false)])));
    release();
    await done;
  }
  const wrong = async (): Promise<number> => {
    const found = await index.getMany([...values.keys()].map((key) => Buffer.from(key)));
    return [...values.values()].filter((value, at) => !value.equals(found[at] ?? BYTE)).length;
  };
  const whileOpen = await wrong();
  await index.close();
  index = await disk.openStorage('index', options);
  return whileOpen + (await wrong().finally(() => index.close()));
}

const lost = await lostByIndex();
console.log(
  JSON.stringify({ starved, changed, afterEviction, nearLimit, belowLimit, shortage, lost }),
);
