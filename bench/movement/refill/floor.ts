import { fork } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  closeSync,
  constants,
  fsyncSync,
  mkdtempSync,
  openSync,
  readSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { connect, createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { crc32 } from 'node:zlib';
import { cpuSeconds } from '../../support/usage.js';

/**
 * The least that a copy costs in Node.js. A source reads values at scattered places of a file and
 * checks them. A receiver gets them over HTTP/2, checks them, and appends them with a sync for each
 * page. Neither has keys, an index or a hash tree.
 */
const PAGE_BYTES = 1024 * 1024;
const WINDOW_BYTES = 8 * PAGE_BYTES;
/** The source reads its file several times, so that it leaves the page cache to the nodes. */
const FILE_PAGES = 512;
const settings = { initialWindowSize: WINDOW_BYTES, maxFrameSize: PAGE_BYTES };

export interface Copied {
  readonly bytes: number;
  readonly seconds: number;
  readonly cpuSeconds: number;
}

/** Copies about `bytes` in values of one size, between this process and a new one. */
export async function copyAtFloor(bytes: number, valueBytes: number): Promise<Copied> {
  const dir = mkdtempSync(join(tmpdir(), 'kv-bench-'));
  const [input, noise] = [openSync(join(dir, 'source'), 'w'), randomBytes(PAGE_BYTES)];
  for (let page = 0; page < FILE_PAGES; page++) writeSync(input, noise);
  fsyncSync(input);
  closeSync(input);
  const args = [join(dir, 'source'), String(bytes), String(valueBytes)];
  const source = fork(fileURLToPath(import.meta.url), args);
  const [port] = (await once(source, 'message')) as [number];
  const session = connect(`http://127.0.0.1:${port}`, { settings });
  const { O_WRONLY, O_CREAT, O_DSYNC } = constants;
  const output = await open(join(dir, 'copy'), O_WRONLY | O_CREAT | O_DSYNC);
  try {
    if (session.connecting) await once(session, 'connect');
    session.setLocalWindowSize(WINDOW_BYTES);
    const pids = [process.pid, source.pid ?? 0];
    const [cpuBefore, startMs] = [cpuSeconds(pids), performance.now()];
    let [chunks, received, written]: [Buffer[], number, number] = [[], 0, 0];
    let writing: Promise<unknown> | undefined;
    for await (const chunk of session.request({ ':path': '/' }) as AsyncIterable<Buffer>) {
      crc32(chunk);
      chunks.push(chunk);
      if ((received += chunk.length) - written < PAGE_BYTES) continue;
      await writing;
      [writing, chunks, written] = [output.writev(chunks), [], received];
    }
    await writing;
    if (chunks.length > 0) await output.writev(chunks);
    const seconds = (performance.now() - startMs) / 1000;
    return { bytes: received, seconds, cpuSeconds: cpuSeconds(pids) - cpuBefore };
  } finally {
    session.destroy();
    source.kill();
    await output.close();
    rmSync(dir, { recursive: true });
  }
}

async function send(stream: ServerHttp2Stream): Promise<void> {
  const [file = '', bytes, size] = process.argv.slice(2);
  const [descriptor, valueBytes] = [openSync(file, 'r'), Number(size)];
  const stored = Math.floor((FILE_PAGES * PAGE_BYTES) / valueBytes);
  const perPage = Math.ceil(PAGE_BYTES / valueBytes);
  stream.respond({ ':status': 200 });
  for (let n = 0; n * valueBytes < Number(bytes);) {
    const page = Buffer.allocUnsafeSlow(perPage * valueBytes);
    for (let at = 0; at < page.length; at += valueBytes) {
      readSync(descriptor, page, at, valueBytes, ((n++ * 7_919) % stored) * valueBytes);
      crc32(page.subarray(at, at + valueBytes));
    }
    if (!stream.write(page)) await once(stream, 'drain');
  }
  stream.end();
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const server = createServer({ settings }).on(
    'stream',
    (stream: ServerHttp2Stream) => void send(stream),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  process.on('disconnect', () => process.exit()).send?.((server.address() as AddressInfo).port);
}
