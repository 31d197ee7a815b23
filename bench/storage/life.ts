import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { formatSize } from '../../src/stdx/size.js';
import {
  earlierBuild,
  LAST_RELEASE,
  RELEASES,
} from '../../test/support/processes/earlier-build.js';
import { DataSet } from '../support/data-set.js';
import { BadOption, positiveOf, sizeOf } from '../support/flags.js';
import { startRealCluster } from '../support/real-cluster.js';
import { printReport } from '../support/report.js';
import type { Life, Progress } from './life/life.js';
import { STEPS } from './life/steps.js';

/**
 * Takes one node with `--keys` values through its life: fill, kill and start, serve from a cold cache,
 * give half to a second node, free that space, back up, rebuild the index, and drop the namespace.
 * `--dir` keeps the data and the results until the last step, so that the next run continues with the
 * first unfinished one. `--until` ends after a step, and `--release` measures an earlier release that
 * has today's data format. With `--idle`, the cleanup has no clients beside it.
 * It needs Linux, and 1.6 times the size of the store on the disk.
 */
const { values: flags } = parseArgs({
  options: {
    keys: { type: 'string', default: '50000000' },
    size: { type: 'string', default: '520B' },
    seconds: { type: 'string', default: '30' },
    idle: { type: 'boolean', default: false },
    dir: { type: 'string' },
    until: { type: 'string', default: 'drop' },
    release: { type: 'string' },
    json: { type: 'boolean', default: false },
  },
});
const valueBytes = sizeOf('--size', flags.size);
const data = new DataSet('key', positiveOf('--keys', flags.keys), valueBytes);
const names = Object.keys(STEPS);
if (!names.includes(flags.until)) throw new BadOption(`--until must be one of ${names.join(', ')}`);
if (flags.release !== undefined && flags.release !== LAST_RELEASE)
  throw new BadOption(`--release must be ${LAST_RELEASE}`);

const root = flags.dir ?? mkdtempSync(join(tmpdir(), 'kv-life-'));
const dir = join(root, `${data.keys}x${valueBytes}-${flags.release ?? 'current'}`);
const file = join(dir, 'progress.json');
mkdirSync(dir, { recursive: true });
const progress: Progress = existsSync(file)
  ? (JSON.parse(readFileSync(file, 'utf8')) as Progress)
  : { filled: 0, putUs: [], fullBytes: 0, steps: {} };
const save = (): void => writeFileSync(file, JSON.stringify(progress));

const launcher = flags.release && (await earlierBuild(RELEASES[LAST_RELEASE]));
const nodes = existsSync(join(dir, 'n2')) ? 2 : 1;
const cluster = await startRealCluster(nodes, launcher, { keptIn: dir });
const client = cluster.client();
try {
  const measureMs = 1000 * positiveOf('--seconds', flags.seconds);
  const life: Life = { cluster, client, data, dir, measureMs, isIdle: flags.idle, progress, save };
  for (const [name, step] of Object.entries(STEPS).slice(0, names.indexOf(flags.until) + 1)) {
    if (name in progress.steps) continue;
    process.stderr.write(`${name}\n`);
    progress.steps[name] = await step(life);
    save();
  }
  const rows = Object.entries(progress.steps).flatMap(([step, figures]) =>
    Object.entries(figures).map(([figure, value]) => ({ step, figure, value })),
  );
  printReport(`one node, ${data.keys} values of ${formatSize(valueBytes)}`, rows, flags);
} finally {
  await client.close();
  await cluster.stop();
  if (flags.dir === undefined) rmSync(root, { recursive: true });
  else if (names.every((name) => name in progress.steps)) rmSync(dir, { recursive: true });
}
