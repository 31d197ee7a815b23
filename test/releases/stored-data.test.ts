import { writeFileSync } from 'node:fs';
import { connect as dial } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import type { KvClient } from '../../src/client/client.js';
import { FakeS3 } from '../support/objects/fake-s3.js';
import {
  earlierBuild,
  featuresOf,
  LAST_RELEASE,
  libraryFor,
  RELEASE_NAMES,
  RELEASES,
  type Feature,
  type Release,
} from '../support/processes/earlier-build.js';
import { endpointOf, startOtherBuild, type RealNode } from '../support/processes/real-node.js';
import { Stage } from '../support/processes/stage.js';
import { WarmStage } from '../support/processes/warm-stage.js';
import { testAuthority, writeTlsDir } from '../support/security/certificates.js';

/** Each namespace, the feature that it needs, and its flags. */
const NAMESPACES = [
  ['plain', 'lww', '--default-ttl 30d'],
  ['locks', 'serial', '--mode serial'],
  ['carts', 'siblings', '--mode siblings'],
  ['limited', 'limits', '--limit 5000/s'],
  ['packed', 'compression', '--compression snappy'],
  ['fed', 'feed', '--changes 1h'],
] as const;

const VALUES: readonly (readonly [key: string | Uint8Array, value: string, ttlMs?: number])[] = [
  ['small', 'tea'],
  ['empty', ''],
  ['large', 'coffee'.repeat(20_000)],
  [Uint8Array.of(0, 255, 13), 'under a binary key'],
  ['expiring', 'milk', 86_400_000],
];
/** The last of these is written after the backups, just before the node is killed. */
const KEYS = [...VALUES.map(([key]) => key), 'deleted', 'latest'];
const REDIS = ['--redis-listen', '127.0.0.1:0'];
const PASSWORD = 'correct-horse-battery';
const BUCKET = 's3://backups/prod';

const warm = new WarmStage();
afterAll(() => warm.clear());

/** One node, which begins with an earlier release and ends with this build. */
class Upgrade {
  readonly stage = new Stage();
  /** The variables of all later nodes and commands. */
  env: NodeJS.ProcessEnv = {};
  readonly #release: Release;
  /** Undefined for this build. */
  #launcher: string | undefined;
  #node: RealNode | undefined;

  static async from(release: Release): Promise<Upgrade> {
    const upgrade = new Upgrade(release);
    onTestFinished(() => upgrade.stage.clear());
    upgrade.#launcher = await earlierBuild(RELEASES[release]);
    await upgrade.#start(['--init']);
    return upgrade;
  }

  private constructor(release: Release) {
    this.#release = release;
  }

  get node(): RealNode {
    return this.#node ?? expect.unreachable('the node has started');
  }

  get namespaces(): readonly (typeof NAMESPACES)[number][] {
    return NAMESPACES.filter(([, feature]) => this.has(feature));
  }

  /** Whether the earlier release had the feature. */
  has(feature: Feature): boolean {
    return featuresOf(this.#release).includes(feature);
  }

  /** Runs a command of the node's own build, and returns its output. */
  async command(line: string): Promise<string> {
    const env = { KV_ENDPOINTS: this.node.ready.listen, ...this.env };
    const options = { launcher: this.#launcher, cwd: this.stage.dir, env };
    const { code, stdout, stderr } = await warm.command(line.split(' '), options);
    expect(code, `${line}: ${stderr}`).toBe(0);
    return stdout;
  }

  async restart(): Promise<void> {
    expect(await this.node.process.stop()).toMatchObject({ code: 0 });
    await this.#start([]);
  }

  /** Kills the node, and starts this build on its directory, or else on an empty one. */
  async replace(emptyDir?: string): Promise<void> {
    await this.node.process.kill();
    this.#launcher = undefined;
    await this.#start(emptyDir ? ['--init', '--data-dir', join(this.stage.dir, emptyDir)] : []);
  }

  async #start(how: readonly string[]): Promise<void> {
    const flags = [...how, ...(this.has('redis') ? REDIS : [])];
    const start = { flags, launcher: this.#launcher, env: this.env };
    this.#node = await startOtherBuild(this.stage, 'n1', start);
  }

  async client(): Promise<KvClient> {
    const { connect } = await libraryFor(
      this.#launcher === undefined ? LAST_RELEASE : this.#release,
    );
    return await connect(this.node.ready.listen, { timeoutMs: 30_000 });
  }

  redis(commands: string): Promise<string> {
    return text(dial(endpointOf(this.node.ready.redis ?? '')).end(`${commands}\r\n`));
  }
}

async function fill(upgrade: Upgrade): Promise<void> {
  for (const [name, , flags] of upgrade.namespaces)
    await upgrade.command(`namespace create ${name} ${flags}`);
  await using kv = await upgrade.client();
  for (const [namespace] of upgrade.namespaces) {
    for (const [key, value, ttlMs] of VALUES) await kv.put(key, value, { namespace, ttlMs });
    // In siblings mode, this leaves two values.
    await kv.put('small', 'more tea', { namespace });
    await kv.put('deleted', 'gone', { namespace });
    const { context } = await kv.get('deleted', { namespace });
    await kv.delete('deleted', { namespace, context });
  }
  if (upgrade.has('redis'))
    expect(await upgrade.redis('SET word tea\r\nHSET user name ana')).toBe('+OK\r\n:1\r\n');
}

/** Reads the options of each namespace, every key, and the values of the Redis port. */
async function contents(upgrade: Upgrade) {
  await using kv = await upgrade.client();
  const reads = upgrade.namespaces.flatMap(([namespace]) =>
    KEYS.map(async (key) => {
      const { values } = await kv.get(key, { namespace });
      const stored = values.map((one) => ({
        text: one.text(),
        version: one.version,
        expiresAtMs: one.expiresAtMs,
      }));
      return { namespace, key, stored };
    }),
  );
  const options = (await kv.namespaces()).namespaces.map(
    ({ name, mode, defaultLevel, defaultTtlMs, limit, compression, changesMs }) =>
      JSON.stringify({ name, mode, defaultLevel, defaultTtlMs, limit, compression, changesMs }),
  );
  return {
    options: options.toSorted(),
    reads: await Promise.all(reads),
    redis: upgrade.has('redis') ? await upgrade.redis('GET word\r\nHGETALL user') : '',
  };
}

/** A restore gives every value a new version, so siblings may also change their order. */
function withoutVersions({ reads, ...others }: Awaited<ReturnType<typeof contents>>) {
  const values = reads.map(({ stored }) => new Set(stored.map(({ version: _, ...rest }) => rest)));
  return { values, ...others };
}

/** From its next start, the node also accepts logins over TLS. */
async function addCertificates({ dir }: Stage): Promise<void> {
  const authority = await testAuthority();
  writeTlsDir(dir, await authority.user('admin'), 'admin');
  writeTlsDir(join(dir, 'n1', 'tls'), await authority.node('n1'));
}

/** Makes each kind of backup that the release had, and returns where they are. */
async function backUp(upgrade: Upgrade): Promise<readonly string[]> {
  const directory = join(upgrade.stage.dir, 'backups');
  const places = upgrade.has('backups') ? [directory] : [];
  if (upgrade.has('backups')) await upgrade.command(`backup create ${directory}`);
  if (upgrade.has('encrypted buckets')) {
    const s3 = await FakeS3.start();
    onTestFinished(() => s3.close());
    const key = join(upgrade.stage.dir, 'backup.key');
    await upgrade.command(`backup keygen ${key}`);
    upgrade.env = { KV_S3_ENDPOINT: s3.endpoint, KV_BACKUP_KEY_FILE: key, ...s3.env };
  }
  // The stop also writes the index, so that this build reads tables as well as a log's tail.
  await upgrade.restart();
  if (!upgrade.has('encrypted buckets')) return places;
  await upgrade.command(`backup create ${BUCKET}`);
  return [...places, BUCKET];
}

/** Leaves something with the earlier release, and returns a check that this build continues it. */
type Leave = (upgrade: Upgrade) => Promise<() => Promise<void>>;

const leaveRequestId: Leave = async (upgrade) => {
  const add = async () => {
    await using kv = await upgrade.client();
    return await kv.add('paid', 25, { namespace: 'locks', id: 'invoice' });
  };
  await add();
  return async () => expect(await add()).toMatchObject({ value: 25n, repeated: true });
};

const leaveTransaction: Leave = async (upgrade) => {
  const transfer = async () => {
    await using kv = await upgrade.client();
    const writes = [
      { kind: 'add', key: '{ana}:balance', amount: -5n },
      { kind: 'add', key: '{bob}:balance', amount: 5n },
    ] as const;
    const { repeated } = await kv.transact({ writes }, { namespace: 'locks', id: 'transfer' });
    const balances = await kv.getMany(
      writes.map(({ key }) => key),
      { namespace: 'locks' },
    );
    return { repeated, balances: balances.map((one) => one.text()) };
  };
  await transfer();
  return async () => expect(await transfer()).toEqual({ repeated: true, balances: ['-5', '5'] });
};

const leaveHistory: Leave = async (upgrade) => {
  const directory = join(upgrade.stage.dir, 'history');
  await upgrade.command(`backup schedule ${directory} --every 1d --history 3d`);
  return async () =>
    expect(JSON.parse(await upgrade.command('backup schedule --json'))).toMatchObject({
      result: { scheduled: { schedule: { historyMs: 3 * 86_400_000 } } },
    });
};

const leaveContext: Leave = async (upgrade) => {
  const carts = { namespace: 'carts' };
  await using old = await upgrade.client();
  const { context } = await old.put('cart', 'seen', carts);
  await old.put('cart', 'unseen', carts);
  return async () => {
    await using kv = await upgrade.client();
    await kv.put('cart', 'merged', { context, ...carts });
    const { values } = await kv.get('cart', carts);
    expect(values.map((one) => one.text()).toSorted()).toEqual(['merged', 'unseen']);
  };
};

const leaveScan: Leave = async (upgrade) => {
  const scan = async (options: { readonly limit?: number; readonly cursor?: string }) => {
    await using kv = await upgrade.client();
    const pages = kv.scan({ namespace: 'plain', ...options });
    const keys: Uint8Array[] = [];
    for await (const { key } of pages) keys.push(key);
    return { keys, cursor: pages.cursor };
  };
  const { keys } = await scan({});
  const { cursor = '' } = await scan({ limit: 2 });
  return async () => expect((await scan({ cursor })).keys).toEqual(keys.slice(2));
};

const leaveUser: Leave = async (upgrade) => {
  writeFileSync(join(upgrade.stage.dir, 'password'), PASSWORD, { mode: 0o600 });
  const role = '--role writer --namespace carts';
  await upgrade.command(
    `user create ana ${role} --new-password-file password --ca ca.crt --cert admin.crt`,
  );
  return async () => {
    const shown = await upgrade.command('whoami --ca ca.crt --user ana --password-file password');
    expect(shown).toMatch(/ana[^]*writer.*carts/);
  };
};

const leaveSetting: Leave = async (upgrade) => {
  await upgrade.command('cluster settings --hint-window 7h');
  return async () => expect(await upgrade.command('cluster settings')).toMatch(/hint-window +7h/);
};

const leaveFeed: Leave = async (upgrade) => {
  const changes = async (flags: string) =>
    (await upgrade.command(`changes -n fed ${flags}`))
      .split('\n')
      .filter(Boolean)
      .map((row) => JSON.parse(row) as { readonly key: string })
      .sort((a, b) => a.key.localeCompare(b.key));
  const accepts = upgrade.has('pipe check') ? ' --accept-pipe-loss' : '';
  await changes(`--history --cursor-file cursor${accepts}`);
  await using old = await upgrade.client();
  await old.put('unread', 'old', { namespace: 'fed' });
  const history = await changes('--history');
  expect(new Set(history.map(({ key }) => key)).size).toBe(KEYS.length + 1);
  return async () => {
    expect(await changes('--history')).toMatchObject(history);
    await upgrade.command('put upgraded new -n fed');
    expect(await changes('--cursor-file cursor --accept-pipe-loss')).toMatchObject([
      { change: 'put', key: 'unread', value: 'old' },
      { change: 'put', key: 'upgraded', value: 'new' },
    ]);
  };
};

const LEFT_BEHIND: readonly (readonly [Feature, Leave])[] = [
  ['serial', leaveRequestId],
  ['siblings', leaveContext],
  ['scans', leaveScan],
  ['users', leaveUser],
  ['settings', leaveSetting],
  ['feed', leaveFeed],
  ['transactions', leaveTransaction],
  ['history', leaveHistory],
];

it.each(RELEASE_NAMES)('serves the data, cursors and backups of %s', async (release) => {
  const upgrade = await Upgrade.from(release);
  await fill(upgrade);
  const backedUp = await contents(upgrade);
  expect(backedUp.reads.filter(({ stored }) => stored.length > 0)).toHaveLength(
    upgrade.namespaces.length * VALUES.length,
  );
  if (upgrade.has('users')) await addCertificates(upgrade.stage);
  const places = await backUp(upgrade);
  for (const [namespace] of upgrade.namespaces) {
    await using kv = await upgrade.client();
    await kv.put('latest', 'news', { namespace });
  }
  const checks: (() => Promise<void>)[] = [];
  for (const [feature, leave] of LEFT_BEHIND)
    if (upgrade.has(feature)) checks.push(await leave(upgrade));
  const stored = await contents(upgrade);

  await upgrade.replace();
  expect(await contents(upgrade)).toEqual(stored);
  for (const check of checks) await check();

  for (const [number, place] of places.entries()) {
    await upgrade.replace(`restored-${number}`);
    await upgrade.command(`restore ${place}`);
    expect(withoutVersions(await contents(upgrade)), place).toEqual(withoutVersions(backedUp));
  }
});
