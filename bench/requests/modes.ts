import { parseArgs } from 'node:util';
import { eachAtOnce } from '../../src/stdx/at-once.js';
import { DataSet } from '../support/data-set.js';
import { numberOf, positiveOf } from '../support/flags.js';
import { printReport } from '../support/report.js';
import { MACHINE_LOAD } from './mission/options.js';
import { figuresOf, inTurns, SERIAL, withSerialCluster } from './serial/comparison.js';

/**
 * Measures the CPU time of puts and gets of 10 KB in both modes, in turns on the same three nodes.
 * Capacity turns the rate of one node into that for serial mode with these times.
 *
 *     npm run bench -- modes [--seconds 16] [--warm-up 16] [--keys 20000] [--json]
 */
const { values: flags } = parseArgs({
  options: {
    seconds: { type: 'string', default: '16' },
    'warm-up': { type: 'string', default: '16' },
    keys: { type: 'string', default: '20000' },
    json: { type: 'boolean', default: false },
  },
});
const durationMs = 1_000 * positiveOf('--seconds', flags.seconds);
const warmUpMs = 1_000 * numberOf('--warm-up', flags['warm-up']);
const data = new DataSet('user', positiveOf('--keys', flags.keys), MACHINE_LOAD.valueBytes);

/** As many operations are in flight, so that few share a message, as in `node-share`. */
const CLIENTS = 32;
const MODES = Object.entries({ lww: {}, serial: SERIAL });

await withSerialCluster(async (cluster) => {
  const clients = Array.from({ length: CLIENTS }, () => cluster.client());
  const put = async (n: number, options: object): Promise<void> => {
    await clients[n % CLIENTS]!.put(data.key(n * 7_919), data.value(n), options);
  };
  const get = async (n: number, options: object): Promise<void> => {
    const { found } = await clients[n % CLIENTS]!.get(data.key(n * 7_919), options);
    if (!found) throw new Error('a key is missing');
  };
  for (const [, options] of MODES)
    await eachAtOnce(Array.from({ length: data.keys }).keys(), CLIENTS, (n) => put(n, options));
  const cases = Object.entries({ put, get }).flatMap(([name, operate]) =>
    MODES.map(([mode, options]) => ({
      name: `${mode} ${name}`,
      pids: cluster.pids,
      operate: (n: number) => operate(n, options),
    })),
  );
  const rows: object[] = [];
  // Puts leave work behind, which must not count as that of gets.
  for (const pair of [cases.slice(0, MODES.length), cases.slice(MODES.length)]) {
    await inTurns(pair, { inFlight: CLIENTS, durationMs: warmUpMs });
    const rounds = await inTurns(pair, { inFlight: CLIENTS, durationMs });
    rows.push(...rounds.map((round, at) => ({ case: pair[at]!.name, ...figuresOf(round) })));
  }
  printReport(`3 nodes, 10 KB, ${CLIENTS} clients`, rows, flags);
  for (const client of clients) await client.close();
});
process.exit();
