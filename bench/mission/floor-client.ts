import { randomBytes } from 'node:crypto';
import { eachAtOnce } from '../../src/stdx/at-once.js';
import { dial, KINDS } from './floor-link.js';
import type { FloorCall, FloorSetup } from './floor.js';
import { roundsOn } from './rounds.js';

/** The floor's client. It has its own process, so that it shares no heap with kv's client. */

const LOAD_IN_FLIGHT = 64;

process.on('disconnect', () => process.exit());
const { ports, pids, keys, valueBytes } = JSON.parse(process.argv[2] ?? '') as FloorSetup;
const links = await Promise.all(ports.map(dial));
const noise = randomBytes(valueBytes);

function call(kind: number, n: number, value?: Buffer): Promise<void> {
  const key = n % keys;
  return new Promise((resolve) =>
    links[key % links.length]!.request({ kind, key, value }, resolve),
  );
}

const write = (n: number): Promise<void> => call(KINDS.put, n, noise);
const rounds = roundsOn({ pids, write, read: (n) => call(KINDS.get, n) });
await eachAtOnce(Array.from({ length: keys }).keys(), LOAD_IN_FLIGHT, write);
process.on('message', (message: FloorCall) => {
  const summary = message.name === 'total' ? rounds.total() : rounds[message.name](message.load);
  void summary.then((result) => process.send?.(result));
});
process.send?.('ready');
