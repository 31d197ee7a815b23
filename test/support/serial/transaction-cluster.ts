import { KvError } from '../../../src/core/errors.js';
import type { NamespaceSpec } from '../../../src/core/metadata/cluster-metadata.js';
import type { ClientRequest, ClientResult } from '../../../src/core/operations.js';
import type { Step, StepResult } from '../../../src/core/serial/steps.js';
import { STATE_KEYS, STATE_KIND } from '../../../src/core/serial/state-format.js';
import {
  firstKeyOf,
  type Condition,
  type TransactionWrite,
} from '../../../src/core/transaction.js';
import type { StepTask } from '../../../src/node/serial/transactions/resolver.js';
import { StepRouter } from '../../../src/node/serial/transactions/step-router.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { onTestFinished, vi } from 'vitest';
import { BootedCluster, withLittleUpkeep } from '../cluster/booted-cluster.js';

/** Read before any spy replaces it, because a test may build several clusters. */
const right = Reflect.get(StepRouter.prototype, 'run');
const COMMON = { namespace: NAMESPACE, level: '', trace: false };

export const add = (key: string, amount: number): TransactionWrite => ({
  kind: 'add',
  key: utf8Encode(key),
  amount: BigInt(amount),
  ttlMs: undefined,
});
export const put = (key: string, value: string, ttlMs?: number): TransactionWrite => ({
  kind: 'put',
  key: utf8Encode(key),
  value: utf8Encode(value),
  ttlMs,
});
export const absent = (key: string): Condition => ({ kind: 'absent', key: utf8Encode(key) });
export const present = (key: string): Condition => ({ kind: 'present', key: utf8Encode(key) });

export function transact(
  writes: readonly TransactionWrite[],
  conditions: readonly Condition[] = [],
  more: Partial<Extract<ClientRequest, { kind: 'transact' }>> = {},
): ClientRequest {
  const key = firstKeyOf({ conditions, writes });
  return {
    kind: 'transact',
    key,
    conditions,
    writes,
    id: undefined,
    version: undefined,
    ...COMMON,
    ...more,
  };
}

export function snapshot(
  names: readonly string[],
  more: Partial<Extract<ClientRequest, { kind: 'snapshot' }>> = {},
): ClientRequest {
  const keys = names.map((name) => utf8Encode(name));
  return { kind: 'snapshot', key: keys[0]!, keys, keysOnly: false, ...COMMON, ...more };
}

/** Stands between a step and its partition. `run` may be called late, twice or never. */
type Interceptor = (
  step: Step,
  partition: string,
  run: () => Promise<StepResult>,
) => Promise<StepResult> | undefined;

/** Nodes with a serial namespace, in which a test delays, repeats or loses the steps of transactions. */
export async function transactionCluster(
  prepare: NonNullable<Parameters<typeof BootedCluster.of>[2]> = withLittleUpkeep,
  spec: Partial<NamespaceSpec> = {},
  size = 3,
) {
  const cluster = await BootedCluster.of(size, 5, (one) => {
    prepare(one);
  });
  await createNamespace(cluster, spec);
  await cluster.run(cluster.at('n1').node.metadata.open(5_000));
  await cluster.scheduler.advance(100);
  const hooks: { intercept?: Interceptor | undefined } = {};
  const spy = vi.spyOn(StepRouter.prototype, 'run');
  spy.mockImplementation(function (this: StepRouter, task: StepTask, step: Step) {
    const run = (): Promise<StepResult> => right.call(this, task, step);
    const late = (): Promise<StepResult> =>
      right.call(this, { ...task, deadlineMs: undefined, isGivenUp: undefined }, step);
    if (task.isForwarded === true) return run();
    const intercepted = hooks.intercept?.(step, utf8Decode(task.partition), late);
    if (intercepted !== undefined) task.onSent?.();
    return intercepted ?? run();
  });
  onTestFinished(() => spy.mockRestore());
  const send = (
    request: ClientRequest,
    node = 'n1',
    timeoutMs = 2_000,
  ): Promise<ClientResult | KvError> =>
    new Promise((done) => {
      cluster.at(node).node.execute(request, timeoutMs, done);
    });
  const valuesIn = (result: ClientResult | KvError): (string | undefined)[] => {
    if (result instanceof KvError) throw result;
    const entries = result.kind === 'read' ? (result.snapshot?.entries ?? []) : [];
    return entries.map(({ value }) => value && utf8Decode(value));
  };
  return {
    cluster,
    hooks,
    send,
    valuesIn,
    call: (...given: Parameters<typeof send>) => cluster.run(send(...given)),
    read: async (...keys: string[]) => valuesIn(await cluster.run(send(snapshot(keys), 'n3'))),
    wait: (ms: number) => cluster.scheduler.advance(ms),
    /** Counts the heads with a lock table, and the open proposals, on these nodes. */
    lockTables: (nodes: readonly string[] = ['n1', 'n2', 'n3']): number =>
      nodes
        .flatMap((name) => cluster.machine(name).disk.keys(SHARD_FOLDER, STATE_KEYS))
        .filter((key) => key[1] === STATE_KIND.pending || key[1] === STATE_KIND.open).length,
  };
}
