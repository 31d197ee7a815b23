import { setTimeout as sleep } from 'node:timers/promises';
import type { Tally } from '../../../src/cli/bench/tally.js';
import { defined } from '../../../test/support/defined.js';
import { SteadyLoad } from '../../support/steady-load.js';
import { putsCpuSeconds } from './fill.js';
import {
  BESIDE,
  meterOf,
  NAMESPACE,
  namespaceIdOf,
  round,
  storeBytes,
  until,
  withColdLog,
  type Figures,
  type Life,
  type Used,
} from './life.js';

/** The cleanup begins by itself after the join. Its CPU time counts until a quarter of the disk is free. */
export function cleanup(life: Life): Promise<Figures> {
  const toBytes = 0.75 * life.progress.fullBytes;
  return freeing(life, { toBytes, writingSeconds: putsCpuSeconds(life) });
}

/**
 * The CPU time of a drop counts until nine tenths of the disk are free. It runs without clients,
 * because both nodes work, and on two cores a client would mostly measure the wait for one.
 */
export async function drop(life: Life): Promise<Figures> {
  const bytes = storeBytes(life);
  const writingSeconds = (putsCpuSeconds(life) * bytes) / (bytes + storeBytes(life, 'n2'));
  if ((await namespaceIdOf(life)) !== undefined)
    await life.cluster.kv('namespace', 'drop', NAMESPACE, '--confirm', NAMESPACE);
  return await freeing({ ...life, isIdle: true }, { toBytes: 0.1 * bytes, writingSeconds });
}

interface Goal {
  readonly toBytes: number;
  /** The CPU time that writing the node's records took. */
  readonly writingSeconds: number;
}

/** Follows the work, and then measures the node at rest, to leave that CPU time out. */
function freeing(life: Life, { toBytes, writingSeconds }: Goal): Promise<Figures> {
  return withColdLog(life, async () => {
    const load = life.isIdle ? undefined : new SteadyLoad(life.client, BESIDE.data, BESIDE);
    const beside = load?.nextPhase();
    const { reached, ended } = await follow(life, toBytes);
    const atRest = load?.nextPhase();
    const meter = meterOf(life);
    await sleep(life.measureMs);
    const rest = meter();
    await load?.stop();
    const workSeconds = reached.cpuSeconds - (rest.cpuSeconds / rest.seconds) * reached.seconds;
    return {
      seconds: round(ended.seconds),
      'seconds until the mark': round(reached.seconds),
      'CPU time ÷ that of the puts': round(workSeconds / writingSeconds),
      'store MB': round(storeBytes(life) / 1e6),
      ...(beside && atRest && latenciesOf(beside, atRest)),
    };
  });
}

function latenciesOf(beside: Tally, atRest: Tally): Figures {
  return {
    'put p99 ms': round(beside.of('put').percentile(99)),
    'put p99 ms at rest': round(atRest.of('put').percentile(99)),
    failed: beside.failed + atRest.failed,
  };
}

/** Waits until the store has shrunk to `toBytes`, and until the job has ended. */
async function follow(life: Life, toBytes: number) {
  const meter = meterOf(life);
  const endpoint = defined(life.cluster.endpoints[0]);
  let reached: Used | undefined;
  await until(async () => {
    const { cleanups } = await life.client.askNode(endpoint, (node, ms) => node.storage(ms));
    if (storeBytes(life) <= toBytes) reached ??= meter();
    if (reached === undefined) return false;
    return cleanups?.rows.length === 0;
  });
  return { reached: defined(reached), ended: meter() };
}
