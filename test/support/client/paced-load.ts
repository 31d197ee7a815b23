import type { KvClient } from '../../../src/client/client.js';
import { expected, KvError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { ClientRequest } from '../../../src/core/operations.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import type { BootedCluster } from '../cluster/booted-cluster.js';

/** Runs the operation with this number, and resolves to its error if it has one. */
export type Operate = (index: number) => Promise<KvError | undefined>;

export interface Measured {
  readonly errors: readonly KvError[];
  readonly p99Ms: number;
  readonly maxMs: number;
}

const KEYS = 97;

interface Rate {
  readonly perSecond: number;
  readonly forMs: number;
}

/** Starts operations at a fixed rate, whatever their latency, and waits for all of them. */
export async function pace(
  cluster: BootedCluster,
  rate: Rate,
  operate: Operate,
): Promise<Measured> {
  const finish = await start(cluster, rate, operate);
  return await finish();
}

/** Resolves once the last operation has started, to a function that waits for all of them. */
export async function start(
  cluster: BootedCluster,
  { perSecond, forMs }: Rate,
  operate: Operate,
): Promise<() => Promise<Measured>> {
  const { scheduler } = cluster;
  const errors: KvError[] = [];
  const times: number[] = [];
  const running: Promise<void>[] = [];
  for (let index = 0; index < (perSecond * forMs) / 1000; index++) {
    const startMs = scheduler.nowMs();
    running.push(
      operate(index).then((error) => {
        if (error !== undefined) errors.push(error);
        times.push(scheduler.nowMs() - startMs);
      }),
    );
    await scheduler.advance(1000 / perSecond);
  }
  return async () => {
    await cluster.run(Promise.all(running));
    times.sort((a, b) => a - b);
    return { errors, p99Ms: times[Math.ceil(times.length * 0.99) - 1]!, maxMs: Math.max(...times) };
  };
}

function keyOf(index: number): Uint8Array {
  return utf8Encode(`k${index % KEYS}`);
}

/** Sends gets, and a put at every `putEvery`, through the client library. */
export function via(client: KvClient, { namespace = 'default', putEvery = 5 } = {}): Operate {
  return (index) =>
    (index % putEvery === putEvery - 1
      ? client.put(keyOf(index), 'v', { namespace })
      : client.get(keyOf(index), { namespace })
    ).then(() => undefined, expected);
}

/** Sends gets, and a put at every `putEvery`, straight to the coordinators in turn. */
export function through(
  cluster: BootedCluster,
  names: readonly string[],
  { namespace = 'default', level = '', putEvery = 5, valueBytes = 10 } = {},
): Operate {
  const value = new Uint8Array(valueBytes);
  return (index) => {
    const common = { namespace, key: keyOf(index), level, trace: false };
    const request: ClientRequest =
      index % putEvery === putEvery - 1
        ? { kind: 'put', value, ttlMs: undefined, version: undefined, ...common }
        : { kind: 'get', ...common };
    return new Promise((resolve) => {
      const { node } = cluster.at(names[index % names.length]!);
      node.execute(request, LIMITS.requestMs, (result) => {
        resolve(result instanceof KvError ? result : undefined);
      });
    });
  };
}
