import { once } from 'node:events';
import { connect } from 'node:net';
import { defined } from '../../../test/support/defined.js';
import { Tally } from '../../../src/cli/bench/tally.js';

/** The process that pings a node's Redis port. Each message gets the times since the last one. */

const PERIOD_MS = 5;
const REPLY_BYTES = '+PONG\r\n'.length;

process.on('disconnect', () => process.exit());
const [port] = (await once(process, 'message')) as [number];
const socket = connect({ port, host: '127.0.0.1', noDelay: true });
await once(socket, 'connect');
const sentMs: number[] = [];
let tally = new Tally();
let unreadBytes = 0;

socket.on('data', ({ length }: Buffer) => {
  for (unreadBytes += length; unreadBytes >= REPLY_BYTES; unreadBytes -= REPLY_BYTES)
    tally.of('ping').record(performance.now() - defined(sentMs.shift()));
});
setInterval(() => {
  sentMs.push(performance.now());
  socket.write('PING\r\n');
}, PERIOD_MS);
process.on('message', () => {
  process.send?.(tally.toData());
  tally = new Tally();
});
process.send?.('ready');
