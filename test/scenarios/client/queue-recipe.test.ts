import { runInThisContext } from 'node:vm';
import { expect, it } from 'vitest';
import type { KvClient } from '../../../src/client/client.js';
import type { TransactionScope } from '../../../src/client/transaction.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { defined } from '../../support/defined.js';
import { blocksOf } from '../../support/docs/pages.js';
import { collect, ScanCluster } from '../../support/scan/scan-cluster.js';

const LEASE_MS = 30_000;

interface Queue {
  readonly kv: KvClient;
  readonly enqueue: (t: TransactionScope, lane: string, job: string) => unknown;
  readonly work: (lane: string, handle: (job: string) => unknown) => Promise<number>;
}

/** Gives each of some programs the functions of the guide, and a client of a simulated cluster. */
async function programsOf(count: number) {
  const { code } = defined(blocksOf('docs/coding/queues.md').find((one) => one.language === 'js'));
  const source = defined(/await connect\(.*?\);\n(.*\n}\n)/s.exec(code)?.[1]);
  const make = runInThisContext(
    `(kv, randomUUID) => { ${source} return { kv, enqueue, work }; }`,
  ) as (kv: KvClient, randomUUID: () => string) => Queue;
  const cluster = await ScanCluster.of(3);
  const { namespace } = await cluster.addNamespace({});
  const programs = Array.from({ length: count }, (_, n) => {
    const endpoints = [clientAddressOf('n1')];
    let leases = 0;
    return make(
      cluster.client(`app${n}`, { endpoints, namespace }).client,
      () => `${n}:${leases++}`,
    );
  });
  return { cluster, programs };
}

const add = ({ kv, enqueue }: Queue, lane: string, ...jobs: readonly string[]) =>
  kv.transaction((t) => {
    for (const job of jobs) enqueue(t, lane, job);
  });

it('consumers handle every job of concurrent producers once, and in order', async () => {
  const { cluster, programs } = await programsOf(6);
  const [lanes, rounds] = [
    ['a', 'b'],
    [0, 1, 2, 3],
  ];
  const handled: string[] = [];
  let producing = 3;
  const produce = async (program: Queue, n: number): Promise<void> => {
    for (const round of rounds)
      for (const lane of lanes) await add(program, lane, `${lane}${n}${round}`);
    producing -= 1;
  };
  const consume = async ({ work }: Queue): Promise<void> => {
    for (let isLast = false; !isLast;) {
      isLast = producing === 0;
      for (const lane of lanes) await work(lane, (job) => handled.push(job));
    }
  };
  const [producers, consumers] = [programs.slice(0, 3), programs.slice(3)];
  await cluster.run(Promise.all([...producers.map(produce), ...consumers.map(consume)]));
  // The sort is stable, so each producer's jobs in a lane stay in the order of their handling.
  expect(handled.toSorted((a, b) => a.slice(0, 2).localeCompare(b.slice(0, 2)))).toEqual(
    lanes.flatMap((lane) => [0, 1, 2].flatMap((n) => rounds.map((round) => `${lane}${n}${round}`))),
  );
});

it('a job that commits after a later one was handled is not missed', async () => {
  const { cluster, programs } = await programsOf(2);
  const [slow, quick] = [defined(programs[0]), defined(programs[1])];
  const handled: string[] = [];
  const work = () => quick.work('a', (job) => handled.push(job));
  await cluster.run(
    slow.kv.transaction(async (t) => {
      slow.enqueue(t, 'a', 'late');
      if (handled.length === 0) await add(quick, 'a', 'early').then(work);
    }),
  );
  await cluster.run(work());
  expect(handled).toEqual(['early', 'late']);
});

it('another consumer takes over after the lease, and the stalled one undoes nothing', async () => {
  const { cluster, programs } = await programsOf(2);
  const [stalled, other] = [defined(programs[0]), defined(programs[1])];
  const handled: string[] = [];
  const work = () => cluster.run(other.work('a', (job) => handled.push(job)));
  await cluster.run(add(other, 'a', 'one'));
  let wake = (): void => undefined;
  const first = stalled.work('a', () => new Promise<void>((resolve) => (wake = resolve)));
  await cluster.scheduler.advance(1_000);
  expect(await work()).toBe(0);
  await cluster.scheduler.advance(LEASE_MS);
  await cluster.run(add(other, 'a', 'two'));
  expect(await work()).toBe(2);
  wake();
  await cluster.run(first);
  await cluster.run(add(other, 'a', 'three'));
  await work();
  expect(handled).toEqual(['one', 'two', 'three']);
  const left = await cluster.run(collect(other.kv.scan({ tag: 'a' })));
  expect(left.map((entry) => entry.text())).toEqual([]);
});
