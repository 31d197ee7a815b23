import type { ScanOptions } from '../../../src/client/scan.js';
import { NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { A, B, C, SerialCluster, via, X, Y } from '../serial/serial-cluster.js';
import { collect, ScanCluster } from './scan-cluster.js';

/** Plays a history, and returns what its last scan has shown and what it must show. */
export type Story = () => Promise<Record<'shown' | 'live', readonly string[]>>;

export function numbered(count: number, prefix = '{t}'): string[] {
  return Array.from({ length: count }, (_, at) => `${prefix}${String(at).padStart(6, '0')}`);
}

const KEYS = numbered(40);

/** Both replicas have passed a run of tombstones. */
async function withKnownRun(): Promise<ScanCluster> {
  const cluster = await ScanCluster.of(2);
  await cluster.run(cluster.via('n1').deleteMany(KEYS));
  await cluster.keys('n1');
  return cluster;
}

async function serialStage() {
  const stage = await SerialCluster.open();
  const through = (name: string) =>
    stage.client(`c-${name}`, { endpoints: [clientAddressOf(name)], routing: 'any' }).client;
  const [writer, reader, where] = [through(X), through(Y), { namespace: NAMESPACE }];
  const keys = numbered(4, `{${stage.partition}}k`);
  const write = (kind: 'put' | 'delete', ...some: readonly string[]) =>
    writer.transact(
      { writes: some.map((key) => (kind === 'put' ? { kind, key, value: 'v' } : { kind, key })) },
      where,
    );
  const scan = async (options?: ScanOptions): Promise<string[]> => {
    const entries = reader.scan({ prefix: `{${stage.partition}}k`, ...options, ...where });
    return (await stage.run(collect(entries))).map((entry) => entry.keyText());
  };
  await stage.run(write('put', ...keys));
  await stage.scheduler.advance(100);
  stage.silenceOwners();
  return { stage, keys, write, scan, other: `{${stage.partition}}other` };
}

export const STORIES = {
  /** n1 has missed a delete. */
  async staleValue() {
    const cluster = await ScanCluster.of(2);
    await cluster.fill(['a', 'b']);
    cluster.deaf = 'n1';
    await cluster.run(cluster.via('n2').delete('a', { level: 'one' }));
    return { shown: await cluster.keys('n1'), live: ['b'] };
  },

  /** n2 removes a sibling that n1 still has. The set of n1 has the higher version. */
  async staleSibling() {
    const cluster = await ScanCluster.of(2);
    const where = await cluster.addNamespace({ mode: 'siblings', defaultLevel: 'quorum' });
    const one = { level: 'one', ...where };
    await cluster.run(cluster.via('n1').put('k', 'old', where));
    const { context } = await cluster.run(cluster.via('n1').get('k', where));
    cluster.deaf = 'n1';
    await cluster.run(cluster.via('n2').delete('k', { context, ...one }));
    await cluster.scheduler.advance(50);
    cluster.deaf = 'n2';
    await cluster.run(cluster.via('n1').put('k', 'new', one));
    const [entry] = await cluster.run(collect(cluster.via('n1').scan(where)));
    return { shown: [entry?.siblings?.length === 1 ? entry.text() : 'both'], live: ['new'] };
  },

  async valueInKnownRun() {
    const cluster = await withKnownRun();
    await cluster.fill([KEYS[20]!]);
    return { shown: await cluster.keys('n1'), live: [KEYS[20]!] };
  },

  /** n1 has only a put, and n2 only the delete after it. */
  async deleteInKnownRun() {
    const cluster = await withKnownRun();
    cluster.deaf = 'n2';
    await cluster.run(cluster.via('n1').put(KEYS[20]!, 'v', { level: 'one' }));
    await cluster.scheduler.advance(50);
    cluster.deaf = 'n1';
    await cluster.run(cluster.via('n2').delete(KEYS[20]!, { level: 'one' }));
    return { shown: await cluster.keys('n1'), live: [] };
  },

  /** An acknowledged delete is open at a page's first question, and committed before its second. */
  async deleteBetweenQuestions() {
    const { stage, keys, write, scan, other } = await serialStage();
    stage.steer(X, via(A, B, C));
    await stage.run(write('delete', keys[0]!));
    let committing: Promise<unknown> | undefined;
    stage.beforePage = async ({ content }) => {
      if (content === 'open') await (committing ??= write('put', other));
    };
    return { shown: await scan(), live: keys.slice(1) };
  },

  /** C has missed a delete, and an open proposal makes the scan read the partition through Paxos. */
  async staleVoter() {
    const { stage, keys, write, scan, other } = await serialStage();
    stage.steer(X, { ...via(A, B), commit: [A, B] });
    await stage.run(write('delete', keys[0]!));
    await stage.run(write('put', other));
    await stage.scheduler.advance(100);
    stage.steer(X, via(A, B));
    await stage.run(write('put', keys[1]!));
    stage.kill(A);
    return { shown: await scan(), live: keys.slice(1) };
  },
} as const satisfies Record<string, Story>;
