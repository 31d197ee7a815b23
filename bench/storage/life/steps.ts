import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { dropFromPageCache } from '../../support/page-cache.js';
import { changeWhenAccepted } from '../../support/plans.js';
import { SteadyLoad } from '../../support/steady-load.js';
import { diskReadBytes } from '../../support/usage.js';
import { fill } from './fill.js';
import { cleanup, drop } from './freeing.js';
import {
  Forecasts,
  meterOf,
  NAMESPACE,
  round,
  secondsOf,
  until,
  withColdLog,
  type Figures,
  type Life,
} from './life.js';

const SERVE_PER_SECOND = 1_000;

/** The steps in order. An interrupted step measures only its rest. */
export const STEPS: Readonly<Record<string, (life: Life) => Promise<Figures>>> = {
  fill,
  start,
  serve,
  join: (life) => withColdLog(life, () => giveHalf(life)),
  cleanup,
  backup,
  rebuild,
  drop,
};

async function start({ cluster }: Life): Promise<Figures> {
  await cluster.kill('n1', 'SIGKILL');
  await dropFromPageCache(cluster.directoryOf('n1'));
  return { seconds: await secondsOf(() => cluster.restart('n1')) };
}

function serve(life: Life): Promise<Figures> {
  const { client, data, measureMs } = life;
  return withColdLog(life, async () => {
    const options = { perSecond: SERVE_PER_SECOND, namespace: NAMESPACE };
    const load = new SteadyLoad(client, data, options);
    await sleep(measureMs);
    const phase = load.nextPhase();
    await sleep(measureMs);
    await load.stop();
    return {
      'operations a second': SERVE_PER_SECOND,
      'get p99 ms': round(phase.of('hit').percentile(99)),
      'put p99 ms': round(phase.of('put').percentile(99)),
      failed: phase.failed,
    };
  });
}

async function giveHalf(life: Life): Promise<Figures> {
  const { cluster, client } = life;
  const topology = () => client.askAny((node, ms) => node.topology(ms));
  if (cluster.pids.length === 1) {
    // While a namespace lacks replicas, the node would join before the preview.
    await cluster.kv('namespace', 'alter', 'default', '--replication', '1', '--yes');
    await cluster.add('n2');
  }
  const { preview, staged } = await topology();
  const source = cluster.pids.slice(0, 1);
  const readBefore = diskReadBytes(source);
  if (staged.length > 0) await changeWhenAccepted(client, { action: 'commit' });
  const meter = meterOf(life);
  const forecasts = new Forecasts();
  let keyError = 0;
  await until(async () => {
    const { plan } = await topology();
    forecasts.add(meter(), plan?.progress?.leftMs);
    keyError = Math.max(keyError, await keyErrorOf(life));
    return plan === undefined;
  });
  return {
    seconds: round(meter().seconds),
    records: await recordsOn(life, 'n2'),
    'seconds by the preview': round((preview?.estimate?.ms ?? preview?.movedMs ?? NaN) / 1000),
    'time left ÷ the truth': forecasts.sharesOfTruth(meter()),
    'bytes read ÷ the store': round((diskReadBytes(source) - readBefore) / life.progress.fullBytes),
    'largest error of the key count': round(keyError),
  };
}

/** The backup links the log's files, so it is deleted again, or the drop could not free them. */
async function backup(life: Life): Promise<Figures> {
  const backups = join(life.dir, 'backups');
  const seconds = await secondsOf(() => life.cluster.kv('backup', 'create', backups));
  rmSync(backups, { recursive: true });
  return { seconds };
}

async function rebuild(life: Life): Promise<Figures> {
  const { cluster } = life;
  const records = await recordsOn(life, 'n1');
  await cluster.kill('n1', 'SIGTERM');
  rmSync(join(cluster.directoryOf('n1'), 'shard-0'), { recursive: true });
  return { seconds: await secondsOf(() => cluster.restart('n1')), records };
}

async function recordsOn({ client }: Life, node: string): Promise<number> {
  const { nodes } = await client.askAny((one, ms) => one.status(ms));
  const usage = nodes.find(({ name }) => name === node)?.report?.usage;
  return usage?.namespaces.find(({ name }) => name === NAMESPACE)?.keys ?? NaN;
}

/** Returns by which share of the keys the status is wrong. */
async function keyErrorOf({ client, data }: Life): Promise<number> {
  const { usage } = await client.askAny((node, ms) => node.status(ms));
  const keys = usage?.namespaces.find(({ name }) => name === NAMESPACE)?.keys ?? data.keys;
  return Math.abs(keys / data.keys - 1);
}
