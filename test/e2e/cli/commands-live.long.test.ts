import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { openSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { kill, runKv, startKv } from '../../support/processes/kv-process.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { FAST_GOSSIP } from '../../support/processes/real-node.js';
import { WarmStage } from '../../support/processes/warm-stage.js';
import { drainSuite } from './drain-suite.js';
import { eventsSuite } from './events-suite.js';
import { namespaceSuite } from './namespace-suite.js';
import { pipeKv, pipesSuite } from './pipes-suite.js';
import { topologySuite } from './topology-suite.js';

const everyByte = Uint8Array.from({ length: 1024 }, (_, i) => i % 256);
const VERSION = /^[0-9a-f]{16}-[0-9a-f]{16}$/;

/** The JSON output of a command. Each test asserts the fields that it uses. */
interface Document {
  readonly schemaVersion: number;
  readonly command: string;
  readonly cluster?: string;
  readonly viewedFrom?: string;
  readonly at: string;
  readonly result: Readonly<Record<string, unknown>>;
  readonly error?: Readonly<Record<string, unknown>>;
}

describe('commands against three nodes', () => {
  const stage = new WarmStage();
  const folder = stage.dir;
  let cluster: RealCluster;

  beforeAll(async () => {
    cluster = await RealCluster.start(stage, 3, FAST_GOSSIP);
    const ready = await kv('status', '--until', 'healthy', '--nodes', '3', '--timeout', '30s');
    expect(ready).toMatchObject({ code: 0, stderr: '' });
  });

  afterAll(() => stage.clear());

  const listen = (name: string): string => cluster.node(name).ready.listen;
  const env = (): NodeJS.ProcessEnv => ({ KV_ENDPOINTS: listen('n1') });
  const kv = (...args: readonly string[]) => stage.command(args, { env: env() });

  async function json(...args: readonly string[]): Promise<Document> {
    const { stdout, stderr } = await kv(...args, '--json');
    expect(stderr).toBe('');
    return JSON.parse(stdout) as Document;
  }

  describe('values', () => {
    it('round-trip through pipes byte for byte', async () => {
      const input = { env: env(), input: everyByte };
      const puts = [runKv(['put', 'bytes', '-'], input), runKv(['put', 'implied'], input)];
      expect((await Promise.all(puts)).map(({ code }) => code)).toEqual([0, 0]);

      const gets = ['bytes', 'implied'].map((key) => runKv(['get', key], { env: env() }));
      for (const got of await Promise.all(gets)) expect(got.bytes).toEqual(Buffer.from(everyByte));
    });

    /** `$1` is Node.js. */
    const loadList = async (list: string, put: string) => {
      const file = join(folder, 'list.csv');
      await writeFile(file, list);
      const loop = `while IFS=, read -r k v; do "$1" bin/run.js ${put} || echo "$k: $?"; done < "$2"`;
      const shell = spawn('sh', ['-c', loop, 'sh', process.execPath, file], {
        env: { ...process.env, ...env() },
        stdio: ['ignore', 'pipe', 'pipe'],
      });
      const [out, err]: [Buffer[], Buffer[]] = [[], []];
      shell.stdout.on('data', (chunk: Buffer) => out.push(chunk));
      shell.stderr.on('data', (chunk: Buffer) => err.push(chunk));
      await once(shell, 'close');
      return { stdout: Buffer.concat(out).toString(), stderr: Buffer.concat(err).toString() };
    };

    it('from a shell loop are stored verbatim with --value, including - and the empty string', async () => {
      await loadList('l1,one\nl2,-\nl3,\nl4,-5\n', 'put "$k" --value="$v"');

      const stored = await Promise.all(['l1', 'l2', 'l3', 'l4'].map((key) => kv('get', key)));
      expect(stored.map(({ code, stdout }) => [code, stdout])).toEqual([
        [0, 'one'],
        [0, '-'],
        [0, ''],
        [0, '-5'],
      ]);
    });

    it('missing in a shell loop are rejected, and the loop continues', async () => {
      const { stdout, stderr } = await loadList('m1,one\nm2,\nm3,three\n', 'put "$k" $v');

      expect(stdout).toMatch(/^m1 written .*\nm2: 2\nm3 written .*\n$/);
      expect(stderr).toContain('no VALUE was given');
      expect(await kv('get', 'm2')).toMatchObject({ code: 3 });
    });

    it('given as - in a shell loop consume the rest of the input, with a notice', async () => {
      const { stderr } = await loadList('r1,-\nr2,two\n', 'put "$k" "$v"');

      expect(stderr).toMatch(/^value: the last 7 bytes of standard input.*--value=-\n$/);
    });

    it('round-trip through files byte for byte', async () => {
      const [from, to] = [join(folder, 'from'), join(folder, 'to')];
      await writeFile(from, everyByte);
      await kv('put', 'file', '--file', from);
      const got = await kv('get', 'file', '--out', to);

      expect(got).toMatchObject({ code: 0, stdout: '', stderr: '' });
      expect(await readFile(to)).toEqual(Buffer.from(everyByte));
    });

    it('are acknowledged in a line, and in JSON with version and replicas', async () => {
      const text = await kv('put', 'cart:9', '{"n":1}', '-c', 'all');
      const { result, command } = await json('put', 'cart:9', '{"n":2}', '--ttl', '1h');

      expect(text.stdout).toMatch(/^cart:9 written by n\d n\d n\d in [\d.]+m?s, version \S+\n$/);
      expect(command).toBe('put');
      expect(result).toMatchObject({
        ...{ key: 'cart:9', encoding: 'utf8', bytes: 7, ttlMs: 3_600_000 },
        version: expect.stringMatching(VERSION) as string,
        acks: expect.arrayContaining([expect.stringMatching(/^n\d$/)]) as string[],
        coordinator: 'n1',
      });
    });

    it('appear in JSON with their encoding, version and expiry', async () => {
      await Promise.all([
        kv('put', 'text', 'ü', '--ttl', '1h'),
        runKv(['put', 'binary', '-'], { env: env(), input: Uint8Array.from([255, 0]) }),
      ]);
      const { code, stdout } = await kv('get', 'text', 'binary', 'nothing', '--json');

      expect(code).toBe(3);
      expect((JSON.parse(stdout) as Document).result).toMatchObject({
        items: [
          {
            ...{ key: 'text', encoding: 'utf8', found: true, value: 'ü', valueEncoding: 'utf8' },
            version: expect.stringMatching(VERSION) as string,
            expiresAt: expect.stringMatching(/^20\d\d-.*Z$/) as string,
          },
          { key: 'binary', found: true, value: '/wA=', valueEncoding: 'base64' },
          { key: 'nothing', found: false },
        ],
      });
    });

    it('of several keys are framed, and missing keys are reported on standard error', async () => {
      await kv('put', 'a', 'x');
      const { code, stdout, stderr } = await kv('get', 'a', 'nothing');

      expect({ code, stdout, stderr }).toEqual({
        code: 3,
        stdout: 'a\t1\nx\n',
        stderr: 'nothing not found\n',
      });
    });

    it('can have binary keys', async () => {
      await kv('put', '00ff', 'v', '--key-encoding', 'hex');

      expect((await kv('get', 'AP8=', '--key-encoding', 'base64')).stdout).toBe('v');
    });

    it('are gone after a delete, for get and for exists', async () => {
      await kv('put', 'gone', 'v');
      const there = await kv('exists', 'gone');
      const deleted = await json('delete', 'gone');
      const got = await kv('get', 'gone');
      const exists = await kv('exists', 'gone', '-q');

      expect(there).toMatchObject({ code: 0, stdout: 'yes\n' });
      expect(deleted.result).toMatchObject({ key: 'gone', items: [{ key: 'gone' }] });
      expect(got).toMatchObject({ code: 3, stdout: '', stderr: 'gone not found\n' });
      expect(exists).toMatchObject({ code: 3, stdout: '', stderr: '' });
    });

    it('are printed as one document each with -o ndjson', async () => {
      await kv('put', 'line:1', 'v');
      const got = await kv('get', 'line:1', 'line:2', '-o', 'ndjson');
      const deleted = await kv('delete', 'line:1', 'line:2', '-o', 'ndjson');
      const results = ({ stdout }: { readonly stdout: string }): unknown[] =>
        stdout
          .trimEnd()
          .split('\n')
          .map((line) => (JSON.parse(line) as Document).result);

      expect(got.code).toBe(3);
      expect(results(got)).toMatchObject([
        { items: [{ key: 'line:1', found: true, value: 'v' }] },
        { items: [{ key: 'line:2', found: false }] },
      ]);
      expect(results(deleted)).toMatchObject([
        { key: 'line:1', items: [{ key: 'line:1' }] },
        { key: 'line:2', items: [{ key: 'line:2' }] },
      ]);
    });

    it('stay separate from their trace, which goes to standard error', async () => {
      await kv('put', 'traced', 'v');
      const [text, { result }] = await Promise.all([
        kv('get', 'traced', '--trace'),
        json('get', 'traced', '--trace'),
      ]);

      expect(text.stdout).toBe('v');
      expect(text.stderr).toMatch(/^get traced {2}quorum 2\/3 {2}OK .*\n.*\nn\d /);
      expect(result).toMatchObject({ items: [{ trace: { level: 'quorum', outcome: 'ok' } }] });
    });

    it('that are too large are refused by the cluster', async () => {
      const { code, stderr } = await runKv(['put', 'large', '-'], {
        env: env(),
        input: new Uint8Array(1024 * 1024 + 1),
      });

      expect(code).toBe(2);
      expect(stderr).toContain('KV_VALUE_TOO_LARGE');
    });

    it('cause no error when the reader closes the pipe', async () => {
      await runKv(['put', 'long', '-'], { env: env(), input: new Uint8Array(1024 * 1024) });
      const child = startKv(['get', 'long'], { env: env() });
      let stderr = '';
      child.stderr.on('data', (chunk: Buffer) => (stderr += chunk.toString()));
      child.stdout.destroy();
      const [code] = (await once(child, 'close')) as [number | null];

      expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
    });

    it('printed to a full disk cause exit code 74', async () => {
      const child = spawn(process.execPath, ['bin/run.js', 'get', 'a'], {
        env: { ...process.env, ...env() },
        stdio: ['ignore', openSync('/dev/full', 'w'), 'pipe'],
      });
      let stderr = '';
      child.stderr?.on('data', (chunk: Buffer) => (stderr += chunk.toString()));
      const [code] = (await once(child, 'close')) as [number | null];

      expect(code).toBe(74);
      expect(stderr).toMatch(/^Error: .*standard output: ENOSPC/);
    });
  });

  namespaceSuite({ kv, json });
  eventsSuite({ kv, env });

  describe('views', () => {
    it.each([
      [
        // A busy machine may make a node suspect for a moment.
        'status --until healthy --timeout 30s',
        /^kv {2}HEALTHY {3}3 nodes: 3 up/,
        { health: 'HEALTHY', viewedFrom: 'n1' },
      ],
      ['node list', /^ {2}NODE .*\n\* n1 {4}up/, { nodes: [{ name: 'n1' }, {}, {}] }],
      ['node show n2', /^n2 {2}up {3}kv, view of n1\n/, { node: { name: 'n2', state: 'up' } }],
      ['ring show', /^ring [0-9a-f]{8} {2}epoch \d+ {2}3 nodes x 128 vnodes/, { ranges: [] }],
      ['ring show --all', /\n0x[0-9a-f]{8} {2}0x[0-9a-f]{8} /, { nodes: [{ name: 'n1' }, {}, {}] }],
      [
        'ring owners user:1042',
        /^key {4}user:1042 \(9 B utf8\) {4}token 0x99426228/,
        { key: 'user:1042', encoding: 'utf8', token: 0x99426228, replicas: [{}, {}, {}] },
      ],
      ['ring owners k --offline', /\n1 {2}primary {2}n\d/, { replicas: [{}, {}, {}] }],
      ['repair list', /^no repairs requested/, { repairs: [] }],
      ['repair status', /^no repairs requested/, { repairs: [] }],
      [
        'repair --dry-run',
        /^Plan {2}every range: 384 ranges, 1048576 slots .*\n {6}owners n1 384, n2 384, n3 384\n$/,
        { dryRun: true, plan: { ranges: 384, partial: 0, blocked: 0, owners: [{}, {}, {}] } },
      ],
      [
        'namespace list',
        /^NAME +REPLICATION +REPLICAS +TTL +CONSISTENCY +MODE +ID +KEYS +SIZE\ndefault +cluster default +dc1=3 +none +quorum +lww +1 +\S+ +(?:-|\S+ \w*B)\n$/,
        { namespaces: [{ id: 1, name: 'default', copies: { dc1: 3 } }] },
      ],
      [
        'namespace show default',
        /^default\n {2}replication {2}cluster default\n/,
        { namespace: { name: 'default' } },
      ],
      [
        'events --kind metadata',
        /^ {2}20\d\d-\d\d-\d\dT\d\d:\d\d:\d\dZ n\d metadata {2}epoch \d+: /,
        { events: expect.arrayContaining([expect.objectContaining({ kind: 'metadata' })]) as [] },
      ],
      ['hints list', /^no hints\n$/, { targets: [], repairMarkedSlots: 0 }],
      ['gossip', /^view of n1 {2}round \d+ /, { nodes: [{ name: 'n1', upIn: 3 }, {}, {}] }],
      [
        'gossip matrix',
        /\nn1 {10}\. {2}\. {2}\.\n/,
        { observers: [{ node: 'n1', sees: { n1: 'up', n2: 'up', n3: 'up' } }, {}, {}] },
      ],
    ])('of kv %s are available as text and as JSON', async (command, text, result) => {
      const args = command.split(' ');
      const [forPeople, forPrograms] = await Promise.all([kv(...args), json(...args)]);

      expect(forPeople).toMatchObject({ code: 0, stderr: '' });
      expect(forPeople.stdout).toMatch(text);
      expect(forPrograms).toMatchObject({ schemaVersion: 1, viewedFrom: 'n1', result });
      expect(forPrograms.command).toBe(
        args.slice(0, forPrograms.command.split(' ').length).join(' '),
      );
    });

    it('of repairs show a requested repair', async () => {
      const { code, stdout, stderr } = await kv('repair', '--key', 'user:1042');
      const id = /^r-[0-9a-f]{4}/.exec(stdout)?.[0] ?? '';

      expect(code).toBe(0);
      expect(stdout).toMatch(/^r-[0-9a-f]{4} {2}done {2}.* 1 of 1 range /);
      expect(stderr).toContain(`Repair ${id} started on n1. Ctrl-C detaches`);
      expect((await json('repair', 'watch', id)).result).toMatchObject({ id, state: 'done' });
      expect((await json('repair', 'cancel', id)).result).toMatchObject({ id, state: 'done' });
      const detached = await json('repair', '--node', 'n2', '--detach');
      expect(detached.result).toMatchObject({ job: { node: 'n1', scope: 'node n2' } });
      expect((await kv('repair', 'list')).stdout).toContain(`${id}  done`);
      expect(await kv('repair', 'cancel', 'r-none')).toMatchObject({ code: 2, stdout: '' });
    });

    it('of an unknown node fail with a usage error', async () => {
      const { code, stderr } = await kv('node', 'show', 'n9');

      expect(code).toBe(2);
      expect(stderr).toContain('node n9 does not exist');
    });

    it('take one line with -o ndjson, and omit the header with --no-header', async () => {
      const [line, bare] = await Promise.all([
        kv('node', 'list', '-o', 'ndjson'),
        kv('node', 'list', '--no-header'),
      ]);

      expect(line.stdout.trimEnd().split('\n')).toHaveLength(1);
      expect(bare.stdout).toMatch(/^\* n1/);
    });

    it('exit with 130 when a watch is interrupted', async () => {
      const child = startKv(['status', '-w', '--interval', '50ms', '-o', 'ndjson'], { env: env() });
      const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
      await lines.next();
      await lines.next();
      child.kill('SIGINT');
      const [code] = (await once(child, 'exit')) as [number | null];

      expect(code).toBe(130);
    });
  });

  pipesSuite({ env });

  // These run late because they add and remove nodes. They leave the original three.
  drainSuite({ kv, json });
  topologySuite({ kv, json, add: (name) => cluster.startNode(name, ['--join', listen('n1')]) });

  // This runs last because it kills a node.
  describe('when the contacted node is killed', () => {
    it('a watch fails over to another node, and commands report the problem', async () => {
      const watch = startKv(['status', '-w', '--interval', '200ms', '-o', 'ndjson'], {
        env: env(),
      });
      let seenFrom: string | undefined;
      for await (const line of createInterface({ input: watch.stdout })) {
        const document = JSON.parse(line) as Document;
        if (seenFrom === undefined) await cluster.node('n1').process.kill();
        seenFrom = document.viewedFrom;
        const rows = document.result['nodes'] as readonly { name: string; state: string }[]; // the nodes of a status result
        if (seenFrom !== 'n1' && rows.some(({ name, state }) => name === 'n1' && state === 'down'))
          break;
      }
      await kill(watch);
      expect(seenFrom).not.toBe('n1');

      const other = { KV_ENDPOINTS: `${listen('n1')},${listen('n2')}` };
      const run = (...args: readonly string[]) => stage.command(args, { env: other });
      const all = await run('put', 'cart:9', 'v', '-c', 'all');
      expect(all.code).toBe(75);
      expect(all.stderr).toMatch(/^Error: cart:9 was not written: .* needs 3 of 3 replicas, 2 /);
      expect(all.stderr).toContain('  try      kv put cart:9 v -c quorum');
      const [put, degraded, critical] = await Promise.all([
        run('put', 'cart:9', 'v'),
        run('status', '--fail-on', 'degraded'),
        run('status', '--fail-on', 'critical'),
      ]);
      expect([put.code, degraded.code, critical.code]).toEqual([0, 5, 0]);
      const late = await run('status', '--until', 'healthy', '--timeout', '1s');
      expect(late.code).toBe(124);
      expect(late.stdout).toContain('DEGRADED');
      // Exit code 0 would mean that the cluster is healthy.
      const unread = await pipeKv(
        ['status', '-w', '--until', 'healthy', '--interval', '1h'],
        'head -n 1',
        other,
      );
      expect(unread.code).toBe(141);
      const matrix = await run('gossip', 'matrix', '--json');
      expect((JSON.parse(matrix.stdout) as Document).result).toMatchObject({
        observers: [{ node: 'n1', sees: null }, { node: 'n2', sees: { n1: 'down' } }, {}],
      });
    });
  });
});
