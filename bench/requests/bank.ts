import { randomInt } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { KvClient } from '../../src/client/client.js';
import type { ScanOptions } from '../../src/client/scan.js';
import { eachAtOnce } from '../../src/stdx/at-once.js';
import { utf8Encode } from '../../src/stdx/bytes.js';
import { kv } from '../movement/restore-cost.js';
import { closedLoop, type Round } from '../support/closed-loop.js';
import { BadOption, numberOf, positiveOf } from '../support/flags.js';
import type { RealCluster } from '../support/real-cluster.js';
import { printReport } from '../support/report.js';
import { DELETES, topTen } from './bank/leaderboard.js';
import { Shapes } from './bank/shapes.js';
import type { Etcd } from './peers/etcd.js';
import {
  figuresOf,
  inTurns,
  ratioOf,
  SERIAL,
  startEtcdIfInstalled,
  withSerialCluster,
  type Case,
} from './serial/comparison.js';

const PARTS = ['transfers', 'payments', 'hot-keys', 'top-ten', 'audits', 'restore', 'rivals'];

/**
 * Measures transactions on three nodes. Its parts are:
 * - `transfers`: within a tag, across tags and to one merchant, beside etcd's.
 * - `payments`: with a fee account, and with further busy keys.
 * - `hot-keys`: `transaction()` on two keys, by few and by many callers.
 * - `top-ten`: a leaderboard with and without deleted keys.
 * - `audits`: reads of one moment, against plain reads, and the transfers beside them.
 * - `restore`: the total in a restore of a backup under transfers.
 * - `rivals`: 30 clients that read and write one key.
 *
 *     npm run bench -- bank [--only PART,...] [--seconds 10] [--warm-up 15] [--accounts 10000] [--json]
 */
const { values: flags } = parseArgs({
  options: {
    only: { type: 'string', default: PARTS.join() },
    seconds: { type: 'string', default: '10' },
    'warm-up': { type: 'string', default: '15' },
    accounts: { type: 'string', default: '10000' },
    json: { type: 'boolean', default: false },
  },
});
const durationMs = 1_000 * positiveOf('--seconds', flags.seconds);
const warmUpMs = 1_000 * numberOf('--warm-up', flags['warm-up']);
const accounts = numberOf('--accounts', flags.accounts);
if (!Number.isInteger(accounts) || accounts < 2)
  throw new BadOption('--accounts must be a whole number, 2 or more');
const parts = flags.only.split(',');
if (parts.some((part) => !PARTS.includes(part)))
  throw new BadOption(`--only must list some of ${PARTS.join(', ')}`);

/** The first shows the rate and CPU time. With the second, calls seldom wait for a core. */
const IN_FLIGHT = [64, 2] as const;
const OPENING_BALANCE = 1_000_000_000;
const MERCHANT = 'merchant';
const RIVALS = 30;
const AUDITED = Math.min(accounts, 100);
const AUDITED_IN_FLIGHT = 8;
/** As many as `putMany` sends at once. */
const GETS_IN_FLIGHT = 2_048;
const GIVEN = [
  [2, 'at rest'],
  [10_000, 'at rest'],
  [10_000, 'beside transfers'],
] as const;

const accountOf = (n: number): string => `{account-${n}}`;
const savingsOf = (account: string): string => `${account}:savings`;
const anyAccount = (): string => accountOf(randomInt(accounts));

function twoOf(count: number): readonly [string, string] {
  const first = randomInt(count);
  return [accountOf(first), accountOf((first + randomInt(1, count)) % count)];
}

function transfer(client: KvClient, [from, to]: readonly [string, string]): Promise<unknown> {
  return client.transact(
    {
      conditions: [{ kind: 'number', key: from, comparison: '>=', operand: 1 }],
      writes: [
        { kind: 'add', key: from, amount: -1 },
        { kind: 'add', key: to, amount: 1 },
      ],
    },
    SERIAL,
  );
}

async function open(client: KvClient, etcd: Etcd | undefined): Promise<void> {
  const balance = utf8Encode(String(OPENING_BALANCE));
  const names = Array.from({ length: accounts }, (_, n) => accountOf(n));
  await eachAtOnce(names, IN_FLIGHT[0], async (name) => {
    await client.put(name, balance, SERIAL);
    await etcd?.put(utf8Encode(name), balance);
  });
}

function casesOf(
  { pids }: RealCluster,
  client: KvClient,
  etcd: Etcd | undefined,
): Map<string, Case> {
  const save = (account: string) => transfer(client, [account, savingsOf(account)]);
  const cases = new Map<string, Case>([
    ['one tag', { pids, operate: () => save(anyAccount()) }],
    ['two tags', { pids, operate: () => transfer(client, twoOf(accounts)) }],
    ['hot merchant', { pids, operate: () => transfer(client, [anyAccount(), MERCHANT]) }],
  ]);
  if (etcd === undefined) return cases;
  const operate = (): Promise<void> => {
    const [from, to] = twoOf(accounts);
    return etcd.transfer([utf8Encode(from), utf8Encode(to)], 1);
  };
  return cases.set('etcd', { pids: etcd.pids, operate });
}

/** Prints the figures of each case, and the ratios that have a target. */
async function compare(cases: ReadonlyMap<string, Case>): Promise<void> {
  const names = [...cases.keys()];
  const ratios: object[] = [];
  for (const inFlight of IN_FLIGHT) {
    const rounds = await inTurns([...cases.values()], { inFlight, durationMs });
    const rows = rounds.map((round, at) => ({ case: names[at], ...figuresOf(round) }));
    printReport(`transfers: 3 nodes, ${accounts} accounts, ${inFlight} in flight`, rows, flags);
    const ratio = (figure: keyof Round, over: string, under: string): string =>
      ratioOf(figure, rounds[names.indexOf(over)], rounds[names.indexOf(under)]);
    ratios.push({
      inFlight,
      p99OverOneTag: ratio('p99Ms', 'two tags', 'one tag'),
      cpuOverOneTag: ratio('nodesCpuUs', 'two tags', 'one tag'),
      rateOverEtcd: ratio('perSecond', 'two tags', 'etcd'),
      merchantOverRate: ratio('perSecond', 'hot merchant', 'two tags'),
    });
  }
  printReport('transfers between two tags, compared', ratios, flags);
}

/** Reads all accounts again and again beside transfers: at one moment, and with a plain scan. */
async function auditAll({ pids }: RealCluster, client: KvClient): Promise<object[]> {
  const totals = new Set([accounts * OPENING_BALANCE]);
  const beside = async (snapshot: boolean) => {
    const load = { isOver: false, transfers: 0 };
    const startMs = performance.now();
    const [scans] = await Promise.all([
      closedLoop({ pids, inFlight: 1, durationMs }, async () => {
        const total = await totalOf(client, { snapshot });
        if (snapshot) totals.add(total);
      }).finally(() => (load.isOver = true)),
      keepPaying(client, load),
    ]);
    return { scans, perSecond: (1_000 * load.transfers) / (performance.now() - startMs) };
  };
  const plain = await beside(false);
  const audits = await beside(true);
  if (totals.size > 1) throw new Error(`the snapshots had the totals ${[...totals].join(', ')}`);
  return Object.entries({ 'plain scan': plain, snapshot: audits }).map(([name, one]) => ({
    case: name,
    scanMs: Math.round(1_000 / one.scans.perSecond),
    failed: one.scans.failed,
    transfersPerSecond: Math.round(one.perSecond),
    timeOverPlain: ratioOf('perSecond', plain.scans, one.scans),
    transfersOverPlain: (one.perSecond / plain.perSecond).toFixed(2),
  }));
}

/** Compares `getMany`, which reads one moment, with a `get` of each key. */
async function readGiven({ pids }: RealCluster, client: KvClient): Promise<object[]> {
  const rows: object[] = [];
  for (const [count, state] of GIVEN) {
    const names = Array.from({ length: Math.min(count, accounts) }, (_, n) => accountOf(n));
    const getEach = () =>
      eachAtOnce(names, GETS_IN_FLIGHT, async (name) => {
        await client.get(name, SERIAL);
      });
    const cases = [getEach, () => client.getMany(names, SERIAL)].map((operate) => ({
      pids,
      operate,
    }));
    const load = { isOver: state === 'at rest', transfers: 0 };
    const [[each, many]] = await Promise.all([
      inTurns(cases, { inFlight: 1, durationMs }).finally(() => (load.isOver = true)),
      keepPaying(client, load),
    ]);
    const timeOverGets = ratioOf('perSecond', each, many);
    rows.push({ keys: names.length, state, ...(many && figuresOf(many)), timeOverGets });
  }
  return rows;
}

async function keepPaying(client: KvClient, load: { isOver: boolean; transfers: number }) {
  const pay = async (): Promise<void> => {
    for (; !load.isOver; load.transfers++) await transfer(client, twoOf(accounts));
  };
  await Promise.all(Array.from({ length: AUDITED_IN_FLIGHT }, pay));
}

/** Reads some accounts in one transaction, again and again, while transfers run among them. */
async function audit({ pids }: RealCluster, client: KvClient): Promise<object[]> {
  const names = Array.from({ length: AUDITED }, (_, n) => accountOf(n));
  const readTotal = async (): Promise<number> => {
    const reads = await client.transaction(
      (t) => Promise.all(names.map((name) => t.get(name))),
      SERIAL,
    );
    return reads.reduce((sum, read) => sum + Number(read.text()), 0);
  };
  const totals = new Set([await readTotal()]);
  const [audits, transfers] = await Promise.all([
    closedLoop({ pids, inFlight: 1, durationMs }, async () => totals.add(await readTotal())),
    closedLoop({ pids, inFlight: AUDITED_IN_FLIGHT, durationMs }, () =>
      transfer(client, twoOf(AUDITED)),
    ),
  ]);
  if (totals.size > 1) throw new Error(`the audits found the totals ${[...totals].join(', ')}`);
  return Object.entries({ audits, transfers }).map(([name, { perSecond, p99Ms, failed }]) => ({
    case: name,
    perSecond: Math.round(perSecond),
    p99Ms: p99Ms.toFixed(1),
    failed,
  }));
}

async function totalOf(client: KvClient, options: ScanOptions): Promise<number> {
  let total = 0;
  for await (const entry of client.scan({ ...SERIAL, ...options })) total += Number(entry.text());
  return total;
}

async function checkTotal(client: KvClient, namespace: string = SERIAL.namespace): Promise<void> {
  const surplus = (await totalOf(client, { namespace })) - accounts * OPENING_BALANCE;
  if (surplus !== 0)
    throw new Error(`the total of all accounts in ${namespace} has changed by ${surplus}`);
}

/** Backs the accounts up during transfers, and checks the total of their restore. */
async function restore(cluster: RealCluster, client: KvClient): Promise<object> {
  const dir = mkdtempSync(join(tmpdir(), 'kv-bench-'));
  const timed = async (args: readonly string[]): Promise<number> => {
    const startMs = performance.now();
    await kv(cluster, args);
    return Math.round(performance.now() - startMs);
  };
  const load = { isOver: false, transfers: 0 };
  try {
    const [backupMs] = await Promise.all([
      timed(['backup', 'create', dir]).finally(() => (load.isOver = true)),
      keepPaying(client, load),
    ]);
    const restoreMs = await timed(['restore', dir, '-n', SERIAL.namespace, '--as', 'restored']);
    await checkTotal(client, 'restored');
    return { transfers: load.transfers, backupMs, restoreMs };
  } finally {
    rmSync(dir, { recursive: true });
  }
}

/** Each rival has its own client, with the default timeouts. */
async function compete(cluster: RealCluster): Promise<object> {
  const key = 'contended';
  const clients = Array.from({ length: RIVALS }, () => cluster.client());
  let attempts = 0;
  let commits = 0;
  try {
    await Promise.all(clients.map((client) => client.get(key, SERIAL)));
    const loop = { pids: cluster.pids, inFlight: RIVALS, durationMs };
    const round = await closedLoop(loop, async (_, worker) => {
      await clients[worker]!.transaction(
        key,
        async (t) => {
          attempts += 1;
          t.put(key, String(Number((await t.get(key)).text() ?? 0) + 1));
        },
        SERIAL,
      );
      commits += 1;
    });
    const counter = Number((await clients[0]!.get(key, SERIAL)).text() ?? 0);
    if (counter < commits || counter > commits + round.failed)
      throw new Error(`the counter is ${counter} after ${commits} increments`);
    return { ...figuresOf(round), attemptsPerCommit: (attempts / commits).toFixed(1) };
  } finally {
    for (const client of clients) await client.close();
  }
}

async function report(part: string, title: string, measure: () => Promise<object[]>) {
  if (parts.includes(part)) printReport(title, await measure(), flags);
}

await withSerialCluster(async (cluster, client) => {
  const etcd = parts.includes('transfers') ? await startEtcdIfInstalled() : undefined;
  try {
    await open(client, etcd);
    const cases = casesOf(cluster, client, etcd);
    await inTurns([...cases.values()], { inFlight: IN_FLIGHT[0], durationMs: warmUpMs });
    if (parts.includes('transfers')) await compare(cases);
  } finally {
    await etcd?.stop();
  }
  await report('audits', `audits of ${AUDITED} busy accounts`, () => audit(cluster, client));
  await report('audits', `scans of ${accounts} busy accounts`, () => auditAll(cluster, client));
  await report('audits', 'getMany, against single gets', () => readGiven(cluster, client));
  await checkTotal(client);
  await report('restore', 'a backup during transfers, and its restore', async () => [
    await restore(cluster, client),
  ]);
  await report('rivals', `${RIVALS} clients read and write one key`, async () => [
    await compete(cluster),
  ]);
  const shapes = await Shapes.open(cluster);
  await report('payments', `payments, ${IN_FLIGHT[0]} in flight`, async () => {
    await shapes.payments(warmUpMs / 3);
    return await shapes.payments(durationMs);
  });
  await report('hot-keys', 'transaction() on two hot keys', () => shapes.hotKeys(durationMs));
  await shapes.close();
  await report('top-ten', `the top ten after ${DELETES} deletes`, () =>
    topTen(cluster, durationMs),
  );
});
process.exit();
