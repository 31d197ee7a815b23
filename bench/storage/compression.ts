import { execFile } from 'node:child_process';
import { readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs, promisify } from 'node:util';
import { Tally } from '../../src/cli/bench/tally.js';
import { formatAddress } from '../../src/stdx/address.js';
import { asError } from '../../src/stdx/as-error.js';
import { closedLoop } from '../support/closed-loop.js';
import { DataSet, Documents } from '../support/data-set.js';
import { positiveOf, sizeOf } from '../support/flags.js';
import { SCRATCH, startClient } from '../requests/mission/processes.js';
import { meanOf } from '../requests/mission/results.js';
import { measure, type Measured } from '../requests/mission/rounds.js';
import { startRealCluster } from '../support/real-cluster.js';
import { printReport } from '../support/report.js';
import { bytesIn } from '../support/usage.js';

/**
 * Compares three nodes with Snappy and three without, in alternating rounds: first with pieces of
 * real documents, then with random bytes.
 *
 *     npm run bench -- compression [--documents A.json,B.json] [--size 10000] [--data 96MiB]
 *       [--share 0.25] [--rounds 4] [--round SECONDS] [--json]
 */
const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const DOCUMENTS = ['package-lock.json', 'oclif.manifest.json', 'deploy/grafana/kv.json'];
const DESIGN_LOAD = { rate: 2_000, writeShare: 1 / 6 };
/** The record cache holds this share of the data, so that most reads have to decompress. */
const CACHED_SHARE = 3 / 16;
const IN_FLIGHT = 64;

function parseOptions() {
  const { values: flags } = parseArgs({
    options: {
      documents: { type: 'string', default: DOCUMENTS.map((name) => join(ROOT, name)).join() },
      size: { type: 'string', default: '10000' },
      data: { type: 'string', default: '96MiB' },
      share: { type: 'string', default: '0.25' },
      rounds: { type: 'string', default: '4' },
      round: { type: 'string', default: '4' },
      json: { type: 'boolean', default: false },
    },
  });
  const valueBytes = sizeOf('--size', flags.size);
  const keys = Math.ceil(sizeOf('--data', flags.data) / valueBytes);
  const rate = DESIGN_LOAD.rate * positiveOf('--share', flags.share);
  const shape = { keys, valueBytes };
  return {
    shape,
    sets: {
      documents: new Documents('mission', shape, flags.documents.split(',')),
      'random bytes': new DataSet('mission', keys, valueBytes),
    },
    rounds: Math.ceil(positiveOf('--rounds', flags.rounds)),
    load: { ...DESIGN_LOAD, rate, durationMs: 1_000 * positiveOf('--round', flags.round) },
    json: flags.json,
  };
}

type Options = ReturnType<typeof parseOptions>;
type Side = Awaited<ReturnType<typeof loadedSide>>;

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

async function loadedSide(compression: string, data: DataSet, { shape }: Options) {
  const servers = await startRealCluster(3);
  const { endpoints } = servers;
  const target = ['-e', endpoints.map(formatAddress).join()];
  const kv = (...args: string[]) =>
    promisify(execFile)(process.execPath, [join(ROOT, 'bin/run.js'), ...args, ...target]);
  await kv('namespace', 'alter', 'default', '--compression', compression);
  const admin = servers.client();
  await data.load(admin);
  const backup = join(SCRATCH, 'backup');
  await kv('backup', 'create', backup);
  const files = readdirSync(backup, { recursive: true, encoding: 'utf8' });
  const sizes = {
    'disk bytes': sum(['n1', 'n2', 'n3'].map((name) => bytesIn(servers.directoryOf(name)))),
    'backup bytes': sum(files.map((name) => statSync(join(backup, name)).size)),
  };
  rmSync(backup, { recursive: true });
  const client = await startClient({
    documents: data instanceof Documents ? data.paths : undefined,
    store: { build: ROOT, connections: 1, options: { endpoints } },
    ...shape,
  });
  const closed = { put: [] as number[], get: [] as number[], failed: 0 };
  return { servers, admin, client, sizes, closed, steady: [] as Measured[] };
}

function figuresOf({ sizes, steady, closed }: Side): Record<string, number> {
  const all = steady.reduce((merged, { tally }) => merged.merge(tally.toData()), new Tally());
  return {
    ...sizes,
    'node cores': meanOf(steady, 'nodeCores'),
    'write p99 ms': all.of('write').percentile(99),
    'read p99 ms': all.of('read').percentile(99),
    'steal %': 100 * meanOf(steady, 'steal'),
    'closed-loop puts/s': Math.round(sum(closed.put) / closed.put.length),
    'closed-loop gets/s': Math.round(sum(closed.get) / closed.get.length),
    failed: all.failed + all.missed + closed.failed,
  };
}

async function compare(name: string, data: DataSet, options: Options): Promise<void> {
  const { rounds, load, shape } = options;
  const plain = await loadedSide('none', data, options);
  const snappy = await loadedSide('snappy', data, options);
  const sides = [plain, snappy];
  // Each side goes first in every other round, which cancels a drift of the machine.
  const turns = Array.from({ length: rounds }, (_, i) => (i % 2 ? [snappy, plain] : sides)).flat();
  // Warms both sides up, last at the measured rate.
  for (const rate of [4 * load.rate, load.rate])
    for (const side of sides)
      await measure(side, { ...load, rate, durationMs: 3 * load.durationMs });
  for (const side of turns) side.steady.push(await measure(side, load));
  // Puts come last, because they leave work for the collector.
  for (const kind of ['get', 'put'] as const)
    for (const { servers, admin, closed } of turns) {
      const loop = { pids: servers.pids, inFlight: IN_FLIGHT, durationMs: load.durationMs / 4 };
      const { perSecond, failed } = await closedLoop(loop, (n) =>
        kind === 'get' ? admin.get(data.key(n)) : admin.put(data.key(n), data.value(n)),
      );
      closed[kind].push(perSecond);
      closed.failed += failed;
    }
  for (const { client } of sides) client.kill();
  for (const { admin } of sides) await admin.close();
  await Promise.all(sides.map(({ servers }) => servers.stop()));
  const compressed = figuresOf(snappy);
  const rounded = (value: number): number => Number(value.toFixed(3));
  const rows = Object.entries(figuresOf(plain)).map(([figure, none]) => ({
    figure,
    none: rounded(none),
    snappy: rounded(compressed[figure]!),
    ...(none > 0 && { ratio: rounded(compressed[figure]! / none) }),
  }));
  const title = `${name}: ${shape.keys} values of ${shape.valueBytes} bytes, CPU and p99 at ${load.rate} operations a second`;
  printReport(title, rows, options);
}

for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130));
let parsed: Options | undefined;
try {
  parsed = parseOptions();
  const { keys, valueBytes } = parsed.shape;
  process.env['KV_NODE_CACHE_SIZE'] ??= `${Math.floor(CACHED_SHARE * keys * valueBytes)}B`;
  for (const [name, data] of Object.entries(parsed.sets)) await compare(name, data, parsed);
} catch (error) {
  process.stderr.write(`${asError(error).message}\n`);
  process.exitCode = parsed === undefined ? 2 : 1;
}
process.exit();
