/**
 * Measures the built dashboard with 300 nodes at 160x48: its share of a core while it decodes and
 * draws one tick a second, the time to answer a key, and its heap over many frames in which all
 * figures change.
 *
 *     npm run bench -- dashboard [--seconds 20] [--frames 20000] [--views overview,gossip]
 */
import { EventEmitter, once } from 'node:events';
import type { ReadStream, WriteStream } from 'node:tty';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { WatchTick } from '../../src/core/views/event-views.js';
import { packLiveness } from '../../src/core/views/packed-liveness.js';
import { WatchTick as TickMessage } from '../../src/generated/kv/v1/admin.js';
import { tickFromMessage, tickToMessage } from '../../src/rpc/wire/gossip-message.js';
import type { runDashboard } from '../../src/tui/main.js';
import type { ViewName } from '../../src/tui/state/state.js';
import { fakeTick } from '../../test/support/tui/fake-cluster.js';
import { LivingSource } from '../../test/support/tui/fake-source.js';
import { numberOf } from '../support/flags.js';

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '20' },
    frames: { type: 'string', default: '20000' },
    views: { type: 'string', default: 'overview,ring,gossip,node' },
  },
});
const seconds = numberOf('--seconds', values.seconds);
const frames = numberOf('--frames', values.frames);
const KEYS = 20;
const bundle = new URL('../../dist/tui/main.mjs', import.meta.url).href;
const built = (await import(bundle)) as { readonly runDashboard: typeof runDashboard };
setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

/** Returns a tick as a large cluster sends it: with grouped views, and only the peers not up. */
function tickAt(second: number): WatchTick {
  const tick = fakeTick({ nodes: 300, second, states: { n17: ['down', 20 + second] } });
  const { nodes } = tick.gossip;
  const sightings = nodes.filter(({ liveness }) => liveness !== 'up');
  for (const { report } of tick.status.nodes)
    if (report !== undefined) Object.defineProperty(report, 'sightings', { value: sightings });
  const observers = nodes.filter(({ liveness }) => liveness === 'up').map(({ name }) => name);
  const groups = [{ observers, liveness: packLiveness(nodes.map(({ liveness }) => liveness)) }];
  return { ...tick, gossip: { ...tick.gossip, observers: [], groups } };
}

function encoded(tick: WatchTick): Uint8Array {
  // The fake cluster has fractions of bytes and milliseconds, where the protocol has integers.
  const round = (part: object): void => {
    for (const [name, value] of Object.entries(part) as [string, unknown][])
      if (typeof value === 'number' && value > 50) Reflect.set(part, name, Math.round(value));
      else if (typeof value === 'object' && value !== null) round(value);
  };
  round(tick);
  return Buffer.from(TickMessage.encode(tickToMessage(tick)).finish());
}

/** Sends the ticks that it is given, when it is given them. */
class FedSource extends LivingSource {
  readonly #ticks = new EventEmitter();

  override async *watch(): AsyncIterable<WatchTick> {
    yield tickAt(0);
    for (;;) yield ((await once(this.#ticks, 'tick')) as [WatchTick])[0];
  }

  send(tick: WatchTick): void {
    this.#ticks.emit('tick', tick);
  }

  receive(bytes: Uint8Array): void {
    this.send(tickFromMessage(TickMessage.decode(bytes)));
  }
}

/** Both ends of a terminal that only counts its output. */
class Counter extends EventEmitter {
  readonly isTTY = true;
  readonly columns = 160;
  readonly rows = 48;
  readonly counts = { bytes: 0, frames: 0, repaints: 0 };
  readonly #typed: string[] = [];
  read = (): string | null => this.#typed.shift() ?? null;
  setRawMode = (): this => this;
  setEncoding = (): this => this;
  ref = (): this => this;
  unref = (): this => this;

  write(text: string): boolean {
    this.counts.bytes += Buffer.byteLength(text);
    this.counts.frames += 1;
    if (text.includes('\x1b[2J')) this.counts.repaints += 1;
    this.emit('frame');
    return true;
  }

  /** Resolves when the next frame is written. */
  async type(key: string): Promise<void> {
    const drawn = once(this, 'frame');
    this.#typed.push(key);
    this.emit('readable');
    await drawn;
  }
}

async function withDashboard<T>(
  initialView: ViewName,
  use: (terminal: Counter, source: FedSource) => Promise<T>,
): Promise<T> {
  const [terminal, closing] = [new Counter(), new AbortController()];
  const source = new FedSource(() => ({ nodes: 300, second: 0 }));
  const done = built.runDashboard(source, {
    stdin: terminal as unknown as ReadStream,
    stdout: terminal as unknown as WriteStream,
    stderr: process.stderr,
    ...{ env: { LANG: 'C.UTF-8' }, intervalMs: 1000, initialView, signal: closing.signal },
  });
  // Fill the charts first.
  for (let second = 1; second <= 60; second++) {
    await sleep(20);
    source.receive(encoded(tickAt(second)));
  }
  const result = await use(terminal, source);
  closing.abort();
  await done;
  return result;
}

const cpuMs = (): number => (process.cpuUsage().user + process.cpuUsage().system) / 1000;
const rounded = (value: number): number => Number(value.toFixed(1));

async function measureView(terminal: Counter, source: FedSource): Promise<object> {
  // Encode the ticks in advance, so that only the dashboard's work is measured.
  const ticks = Array.from({ length: seconds }, (_, second) => encoded(tickAt(61 + second)));
  await sleep(300);
  const [before, startCpuMs] = [{ ...terminal.counts }, cpuMs()];
  for (const tick of ticks) {
    source.receive(tick);
    await sleep(1000);
  }
  const [after, usedMs] = [{ ...terminal.counts }, cpuMs() - startCpuMs];
  const keyMs: number[] = [];
  const keyStartCpuMs = cpuMs();
  for (let key = 0; key < KEYS; key++) {
    if (key % 4 === 0) source.receive(ticks[key % seconds]!);
    await sleep(150);
    const startMs = performance.now();
    // Each page replaces every row of the table.
    await terminal.type(key % 2 === 0 ? 'G' : '\x1b[H');
    keyMs.push(performance.now() - startMs);
  }
  return {
    'core %': rounded(usedMs / seconds / 10),
    'tick KB': Math.round(ticks[0]!.length / 1000),
    'frames/s': rounded((after.frames - before.frames) / seconds),
    'bytes/s': Math.round((after.bytes - before.bytes) / seconds),
    // Each one would flicker.
    repaints: after.repaints - before.repaints,
    'key ms, median': rounded(keyMs.sort((a, b) => a - b)[KEYS / 2]!),
    'key ms, max': rounded(Math.max(...keyMs)),
    'CPU ms/frame': rounded((cpuMs() - keyStartCpuMs) / (terminal.counts.frames - after.frames)),
  };
}

/** Shows the heap at each tenth of the frames. A key forces each frame, and changes the view. */
async function measureHeap(terminal: Counter, source: FedSource): Promise<void> {
  for (let frame = 1; frame <= frames; frame++) {
    source.send(tickAt(60 + frame));
    await sleep(0);
    await terminal.type(frame % 50 === 0 ? String(1 + ((frame / 50) % 4)) : 'j');
    if (frame % Math.ceil(frames / 10) !== 0) continue;
    collect();
    const { heapUsed, rss } = process.memoryUsage();
    const [heap, all] = [heapUsed, rss].map((bytes) => (bytes / 1024 ** 2).toFixed(1));
    console.log(`after ${frame} frames: heap ${heap} MiB, resident ${all} MiB`);
  }
}

const table: Record<string, object> = {};
for (const view of values.views.split(',').filter(Boolean))
  table[view] = await withDashboard(view as ViewName, measureView);
console.table(table);
console.log('targets: under 8 % of a core, a key within 100 ms, and a flat heap');
if (frames > 0) await withDashboard('overview', measureHeap);
