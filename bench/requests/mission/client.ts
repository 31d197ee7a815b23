import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { join } from 'node:path';
import { constants, PerformanceObserver } from 'node:perf_hooks';
import { pathToFileURL } from 'node:url';
import { openLoop } from '../../../src/cli/bench/loops.js';
import { Tally, type TallyData } from '../../../src/cli/bench/tally.js';
import type * as Library from '../../../src/client/package-entry.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { eachAtOnce } from '../../../src/stdx/at-once.js';
import { DataSet, Documents, LongKeys } from '../../support/data-set.js';
import { dial, KINDS } from './floor-link.js';

/** The process that sends load to kv or to the floor. It shares no heap with the benchmark. */

interface KvStore {
  readonly build: string;
  readonly connections: number;
  readonly options: Library.ConnectOptions;
}

export interface ClientSetup {
  readonly keys: number;
  readonly valueBytes: number;
  /** Uses long keys, and reads none that it writes: their index entries would be in memory. */
  readonly isCold?: boolean;
  /** Files to take the values from, instead of random bytes. */
  readonly documents?: readonly string[] | undefined;
  readonly store: KvStore | { readonly ports: readonly number[] };
}

/** A load of infinite duration is not reported, and ends when the next begins. */
export interface Load {
  readonly rate: number;
  readonly writeShare: number;
  readonly durationMs: number;
}

export interface LoadResult {
  readonly tally: TallyData;
  readonly fullCollections: number;
}

type Target = Readonly<Record<'write' | 'read', (key: number) => Promise<unknown>>>;

/** A prime, so that successive reads are far apart, and visit every key before they repeat one. */
const KEY_STRIDE = 1_000_003;

process.on('disconnect', () => process.exit());
const [setup] = (await once(process, 'message')) as [ClientSetup];
const { keys, valueBytes, isCold = false, store } = setup;
const data = setup.documents
  ? new Documents('mission', setup, setup.documents)
  : new (isCold ? LongKeys : DataSet)('mission', keys, valueBytes);

async function kvTarget({ build, connections, options }: KvStore): Promise<Target> {
  const entry = pathToFileURL(join(build, 'dist/client/package-entry.js'));
  const { connect } = (await import(entry.href)) as typeof Library;
  const clients = await Promise.all(Array.from({ length: connections }, () => connect(options)));
  return {
    write: (key) => clients[key % connections]!.put(data.key(key), data.value(key)),
    async read(key) {
      const { found } = await clients[key % connections]!.get(data.key(key));
      if (!found) throw new Error('a key is missing');
    },
  };
}

async function floorTarget(ports: readonly number[]): Promise<Target> {
  const links = await Promise.all(ports.map(dial));
  const noise = Buffer.from(data.value(0));
  const call = (kind: number, key: number, value?: Buffer): Promise<void> =>
    new Promise((resolve) => links[key % links.length]!.request({ kind, key, value }, resolve));
  const write = (key: number): Promise<void> => call(KINDS.put, key, noise);
  await eachAtOnce(Array.from({ length: keys }).keys(), 16, write);
  return { write, read: (key) => call(KINDS.get, key) };
}

const target = await ('ports' in store ? floorTarget(store.ports) : kvTarget(store));
const clock = new SystemClock();
const readKeys = isCold ? Math.floor((keys * 5) / 6) : keys;
let lastRead = 0;
let running = new AbortController();
let fullCollections = 0;
new PerformanceObserver((list) => {
  const all = list.getEntries() as { readonly detail?: { readonly kind: number } }[];
  for (const { detail } of all)
    if (detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR) fullCollections += 1;
}).observe({ entryTypes: ['gc'] });

async function run({ rate, writeShare, durationMs }: Load, signal: AbortSignal): Promise<void> {
  const tally = new Tally();
  fullCollections = 0;
  const kindOf = (n: number) =>
    Math.floor((n + 1) * writeShare) > Math.floor(n * writeShare) ? 'write' : 'read';
  await openLoop({ clock, perSecond: rate, durationMs, signal, kindOf, tally: () => tally }, (n) =>
    kindOf(n) === 'write'
      ? target.write(randomInt(isCold ? readKeys : 0, keys))
      : target.read((lastRead = (lastRead + KEY_STRIDE) % readKeys)),
  );
  for (const { count, code, message } of tally.failures.values())
    process.stderr.write(`${count} operations failed with ${code}: ${message}\n`);
  if (durationMs < Infinity) process.send?.({ tally: tally.toData(), fullCollections });
}

process.on('message', (load: Load) => {
  running.abort();
  running = new AbortController();
  void run(load, running.signal);
});
process.send?.('ready');
