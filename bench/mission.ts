import { parseArgs } from 'node:util';
import type { KvClient } from '../src/client/client.js';
import { asError } from '../src/stdx/as-error.js';
import { formatSize } from '../src/stdx/size.js';
import { startFloor } from './mission/floor.js';
import { kvTarget, startNodes } from './mission/kv-target.js';
import { LOAD_FLAGS, LOAD_USAGE, loadOptions, type LoadOptions } from './mission/options.js';
import { compare } from './mission/compare.js';
import { roundsOn } from './mission/rounds.js';
import type { RealCluster } from './real-cluster.js';
import { printReport } from './report.js';
import { DataSet } from './steady-load.js';
import { bytesIn } from './usage.js';

/**
 * Runs one node's share of the design load on three nodes and a client on this machine. The design
 * load is 100,000 quorum writes and 500,000 quorum reads of 10 KB per second on 300 nodes. The loop
 * is open: each operation starts on schedule, whether or not earlier ones have completed, and its
 * latency is measured from the scheduled start.
 *
 * Rounds alternate between kv and the floor, and each of the two is measured for `--minutes`.
 */
const USAGE = `npm run bench -- mission [--minutes 30] [--no-floor] ${LOAD_USAGE}`;

/** Reports garbage collection activity and the resulting disk use for each node. */
async function diskRows(cluster: RealCluster, client: KvClient): Promise<readonly object[]> {
  return (await client.status()).nodes.map(({ name, report }) => ({
    node: name,
    diskOverRecords: (bytesIn(cluster.directoryOf(name)) / (report?.loadBytes ?? NaN)).toFixed(2),
    freedSegments: report?.log?.freedSegments,
    written: formatSize(report?.log?.writtenBytes ?? 0),
    moved: formatSize(report?.log?.movedBytes ?? 0),
  }));
}

async function measure(options: LoadOptions, hasFloor: boolean): Promise<void> {
  const { keys, valueBytes, round } = options;
  const cluster = await startNodes(3, keys * valueBytes);
  const client = cluster.client();
  try {
    process.stderr.write(`loading ${keys} values of ${formatSize(valueBytes)}\n`);
    const data = new DataSet('mission', keys, valueBytes);
    await data.load(client);
    const stores = new Map([['kv', roundsOn(kvTarget(cluster, [client], data))]]);
    if (hasFloor) stores.set('floor', await startFloor(options));
    const title = `${round.writes} quorum writes and ${round.reads} quorum reads of ${formatSize(valueBytes)} a second, ${keys} keys, three nodes and the client`;
    await compare(title, stores, options);
    printReport('the record logs at the end', await diskRows(cluster, client), options);
  } finally {
    await client.close();
    await cluster.stop();
  }
}

try {
  const { values: flags } = parseArgs({
    options: {
      minutes: { type: 'string', default: '30' },
      writes: { type: 'string', default: '333' },
      reads: { type: 'string', default: '1667' },
      'no-floor': { type: 'boolean', default: false },
      // Has no effect: the client always runs with the default heap.
      'default-heap': { type: 'boolean' },
      ...LOAD_FLAGS,
    },
  });
  await measure(loadOptions(flags), !flags['no-floor']);
} catch (error) {
  process.stderr.write(`${asError(error).message}\n${USAGE}\n`);
  process.exitCode = 1;
}
process.exit();
