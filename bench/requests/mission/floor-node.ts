import { once } from 'node:events';
import { fdatasync, openSync, readSync, writevSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { dial, KINDS, listen, type FloorLink, type Handler } from './floor-link.js';

/**
 * One node of the floor. A put is checksummed, appended and synced on three nodes, and answered
 * after two. A get reads the local value and asks one peer for its version. Without peers, the node
 * does what a replica does.
 */

interface Write {
  readonly key: number;
  readonly value: Buffer;
  readonly done: () => void;
}

const EMPTY = Buffer.alloc(0);
const QUORUM = 2;
/** The log starts over at this size, which bounds the disk use of a long run. */
const LOG_BYTES = 768 * 1024 * 1024;

const [path = '', size] = process.argv.slice(2);
const valueBytes = Number(size);
const file = openSync(path, 'w+');
const offsets = new Map<number, number>();
let peers: readonly FloorLink[] = [];
let queue: Write[] = [];
let isSyncing = false;
let end = 0;
let reads = 0;

function store(write: Write): void {
  crc32(write.value);
  if (queue.push(write) === 1) setImmediate(commit);
}

function commit(): void {
  if (isSyncing || queue.length === 0) return;
  const batch = queue;
  const start = end > LOG_BYTES ? 0 : end;
  queue = [];
  isSyncing = true;
  end =
    start +
    writevSync(
      file,
      batch.map(({ value }) => value),
      start,
    );
  fdatasync(file, (error) => {
    if (error !== null) throw error;
    batch.forEach(({ key, done }, i) => {
      offsets.set(key, start + i * valueBytes);
      done();
    });
    isSyncing = false;
    commit();
  });
}

function put(key: number, value: Buffer, reply: () => void): void {
  let acknowledged = 0;
  const write: Write = {
    key,
    value,
    done() {
      if (++acknowledged === Math.min(QUORUM, 1 + peers.length)) reply();
    },
  };
  for (const peer of peers) peer.request({ kind: KINDS.store, key, value }, write.done);
  store(write);
}

function get(key: number, reply: (value: Buffer) => void): void {
  const value = Buffer.allocUnsafe(valueBytes);
  const peer = peers[reads++ % peers.length];
  peer?.request({ kind: KINDS.version, key }, () => reply(value));
  readSync(file, value, 0, valueBytes, offsets.get(key) ?? 0);
  crc32(value);
  if (peer === undefined) reply(value);
}

const handle: Handler = ({ kind, key, value = EMPTY }, reply) => {
  if (kind === KINDS.put) put(key, value, reply);
  else if (kind === KINDS.store) store({ key, value, done: reply });
  else if (kind === KINDS.get) get(key, reply);
  else {
    offsets.get(key);
    reply();
  }
};

process.on('disconnect', () => process.exit());
process.send?.(await listen(handle));
const [ports] = (await once(process, 'message')) as [number[]];
peers = await Promise.all(ports.map(dial));
process.send?.('ready');
