import { existsSync } from 'node:fs';
import { chmod, mkdtemp, open, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { writeAtomically } from '../../../src/cli/data/atomic-file.js';
import { Batch, type BatchJob } from '../../../src/cli/data/batch.js';
import { exportPages, exportWriter } from '../../../src/cli/data/export.js';
import {
  previewImport,
  runImport,
  type ImportOptions,
  type ImportReport,
} from '../../../src/cli/data/import-run.js';
import { ImportParts } from '../../../src/cli/data/import-parts.js';
import type { SourceOptions } from '../../../src/cli/data/import-source.js';
import { Input } from '../../../src/cli/data/input.js';
import { FILE_FORMATS } from '../../../src/cli/data/table.js';
import { Interrupted } from '../../../src/cli/errors/exit-codes.js';
import type { KvClient } from '../../../src/client/client.js';
import { named, piped } from '../../support/data/piped.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { Stage } from '../../support/processes/stage.js';

const stage = new Stage();
const { signal } = new AbortController();
const ignore = (): Promise<void> => Promise.resolve();
const COLUMNS = { key: 'k', value: 'v' };
let client: KvClient;
let dir: string;

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'kv-import-'));
  client = (await RealCluster.start(stage, 1)).client();
  for (const mode of ['lww', 'serial', 'siblings'] as const) {
    const defaultLevel = mode === 'serial' ? 'serial' : 'quorum';
    const namespace = {
      name: mode,
      mode,
      defaultLevel,
      replication: undefined,
      defaultTtlMs: mode === 'lww' ? 3_600_000 : undefined,
    };
    await client.askAny((node, ms) => node.changeNamespace({ action: 'create', namespace }, ms));
  }
});

afterAll(async () => {
  await client.close();
  await stage.clear();
  await rm(dir, { recursive: true });
});

async function file(name: string, text: string | Buffer): Promise<string> {
  await writeFile(join(dir, name), text);
  return join(dir, name);
}

async function partsOf(
  from: string | readonly string[] | Input,
  how: SourceOptions,
): Promise<ImportParts> {
  const parts = new ImportParts(
    async (path, profile) => (from instanceof Input ? from : await Input.open(path, { profile })),
    how,
  );
  await parts.check(from instanceof Input ? ['-'] : [from].flat());
  return parts;
}

async function load(
  from: string | readonly string[] | Input,
  options: Partial<ImportOptions> = {},
  how: SourceOptions = COLUMNS,
): Promise<ImportReport> {
  const parts = await partsOf(from, how);
  const defaults = {
    namespace: 'default',
    signal,
    nowMs: Date.now,
    note: ignore,
    progress: ignore,
  };
  return await runImport(client, parts, { ...defaults, ...options }).finally(() => parts.close());
}

async function interrupt(path: string): Promise<void> {
  const stop = new AbortController();
  const progress = async (): Promise<void> => stop.abort(new Interrupted());
  await expect(load(path, { signal: stop.signal, progress })).rejects.toThrow(Interrupted);
}

const texts = async (key: string, namespace = 'default'): Promise<string[]> =>
  (await client.get(key, { namespace })).values.map((value) => value.text());

it.each(['import', 'batch'])(
  '%s keeps an expiry time although the local clock is fast',
  async (how) => {
    const expiresAtMs = Date.now() + 3_600_000;
    const line = JSON.stringify({ key: how, value: 'v', expiresAt: new Date(expiresAtMs) });
    const options = { namespace: 'serial' };
    const nowMs = (): number => Date.now() + 2 * 3_600_000;
    if (how === 'import') await load(await file('fast.jsonl', line), { nowMs, ...options }, {});
    else
      await new Batch(
        { kind: 'put', encoding: 'utf8', options },
        { client, signal, write: ignore, nowMs },
      ).run(piped(line, 5));
    expect((await client.get(how, options)).expiresAtMs).toBeGreaterThanOrEqual(expiresAtMs - 1);
    await client.delete(how, options);
  },
);

describe('an import in parts', () => {
  it('resumes in a later part, and skips the files that the first run left', async () => {
    const rows = Array.from({ length: 5000 }, (_, i) => `${i},p${i}\n`).join('');
    const paths = [
      await file('p0.csv', ''),
      await file('p1.csv', 'k,v\np4999,early\n,first\n'),
      await file('p2.csv.gz', gzipSync(`v,k\nsecond,\n${rows}third,\n`)),
      await file('p3.csv', 'k;v\n'),
    ];
    const stop = new AbortController();
    const progress = async (done: number): Promise<void> => {
      if (done > 2) stop.abort(new Interrupted());
    };
    await expect(load(paths, { signal: stop.signal, progress })).rejects.toThrow(Interrupted);
    const rejectedFiles = [`${paths[1]!}.rejected`, `${paths[2]!}.rejected`];
    const report = await load([...paths, ...rejectedFiles, `${paths[1]!}.progress`].sort());

    expect(report.resumedAfterRows).toBeGreaterThan(2);
    expect(report).toMatchObject({ written: 5001, duplicates: 1, rejected: 3, rejectedFiles });
    expect(await texts('p4999')).toEqual(['4999']);
    expect(await load(rejectedFiles, {}, { key: 'v' })).toMatchObject({ rows: 3, written: 3 });
  });

  it('shares the file of --rejected while the headers agree', async () => {
    const paths = await Promise.all(
      ['k,v\n,a', 'k,v\n,b', 'v,k\nc,'].map((text, i) => file(`s${i}`, text)),
    );
    const rejectedPath = join(dir, 'shared');
    const { rejectedFiles = [] } = await load(paths, { rejectedPath });

    expect(rejectedFiles).toEqual([rejectedPath, `${rejectedPath}-3`]);
    expect(await load(rejectedFiles, {}, { key: 'v' })).toMatchObject({ rows: 3, written: 3 });
    await expect(load(paths, { rejectedPath: paths[2] })).rejects.toThrow(
      'names the file to import',
    );
  });

  it('writes nothing if a later part lacks a column', async () => {
    const paths = [
      await file('good.csv', 'k,v\nunwritten,1'),
      await file('bad.csv', 'k,other\na,1'),
    ];

    await expect(load(paths)).rejects.toThrow('bad.csv: --value: there is no column');
    expect(await texts('unwritten')).toEqual([]);
  });
});

describe('import', () => {
  it.each(['lww', 'serial', 'siblings'])(
    'leaves the last row of a key in %s mode',
    async (namespace) => {
      const path = await file('modes.csv', 'k,v\na,1\nb,2\na,3\na,4\n');
      expect(await load(path, { namespace, ttlMs: 600_000 })).toMatchObject({
        written: 4,
        duplicates: 2,
      });
      expect(await texts('a', namespace)).toEqual(['4']);
      expect((await client.get('a', { namespace })).expiresAtMs).toBeDefined();
    },
  );

  it.each(['resume.csv', 'resume.csv.gz'])(
    'resumes %s with the totals of an unbroken run',
    async (name) => {
      const rows = Array.from({ length: 2500 }, (_, i) => `r${i % 2000},${i}\n`);
      const text = `k,v\n,first\n${rows.join('')},last\n`;
      const path = await file(name, name.endsWith('.gz') ? gzipSync(text) : text);
      await interrupt(path);
      const report = await load(path);

      expect(report.resumedAfterRows).toBeGreaterThan(0);
      expect(report).toMatchObject({ rows: 2502, written: 2500, duplicates: 500, rejected: 2 });
      expect(await texts('r499')).toEqual(['2499']);
      expect((await readFile(`${path}.rejected`, 'utf8')).match(/first|last/g)).toEqual([
        'first',
        'last',
      ]);
      expect(existsSync(`${path}.progress`)).toBe(false);
    },
  );

  it.each([
    ['late,"open', 'not closed'],
    ['late,a\\\\nb', '--escape'],
  ])('writes nothing if a late row of a file is %s', async (row, cause) => {
    const path = await file('late.csv', `k,v\n${`early,${'x'.repeat(300)}\n`.repeat(500)}${row}\n`);
    await expect(load(path)).rejects.toThrow(cause);
    expect(await texts('early')).toEqual([]);
  });

  it.each<[string, SourceOptions, string]>([
    ['k,v,retention\nguess,1,3', { ttlColumn: 'retention' }, '--ttl-unit'],
    ['k,v,expires_at\nguess,1,2021-06-01T00:00:00Z', {}, '--expiry-column expires_at'],
    ['{"k":"guess","v":1,"lifespan":3}', { ttlColumn: 'ttl' }, 'field "ttl"'],
  ])('writes nothing of %j', async (text, how, cause) => {
    for (const from of [await file('guess', text), piped(text)])
      await expect(load(from, {}, { ...COLUMNS, ...how })).rejects.toThrow(cause);
    expect(await texts('guess')).toEqual([]);
  });

  it.each(['lww', 'serial', 'siblings'])(
    'ends a key whose last row has expired in %s mode',
    async (namespace) => {
      const input = piped('k,v,end\npass,valid,\npass,revoked,2021-06-01T00:00:00Z\n');
      await load(input, { namespace }, { expiryColumn: 'end', ...COLUMNS });
      expect(await texts('pass', namespace)).toEqual([]);
    },
  );

  it.each<[string, SourceOptions, boolean]>([
    ['{"key":"t","encoding":"utf8","value":"v","valueEncoding":"utf8"}', {}, false],
    ['{"db":0,"key":"t","ttl":-1,"type":"string","value":"v"}', {}, false],
    ['k,v,ttl\nt,v,-1', { ttlColumn: 'ttl', ...COLUMNS }, false],
    ['k,v,ttl\nt,v,', { ttlColumn: 'ttl', ...COLUMNS }, true],
    ['{"key":"t","value":"v"}', {}, true],
  ])('decides whether %j takes the default TTL', async (text, how, expires) => {
    await load(piped(text), { namespace: 'lww' }, how);
    expect((await client.get('t', { namespace: 'lww' })).expiresAtMs !== undefined).toBe(expires);
  });

  it('lists no row twice after a crash between a rejection and its checkpoint', async () => {
    const path = await file('crash.csv', `k,v\n,first\n${'c,1\n'.repeat(300)},last\n`);
    await interrupt(path);
    const checkpoint = await readFile(`${path}.progress`);
    await load(path);
    const listed = await readFile(`${path}.rejected`, 'utf8');
    await writeFile(`${path}.progress`, checkpoint);

    expect(await load(path)).toMatchObject({ rejected: 2, rejectedFile: `${path}.rejected` });
    expect(await readFile(`${path}.rejected`, 'utf8')).toBe(listed);
  });

  it('keeps a file that is not a checkpoint, and still resumes', async () => {
    const path = await file('notes.csv', 'k,v\na,1\n');
    const others = [
      await file('notes.csv.progress', '{"rows":3}'),
      await file('notes.csv.progress.new', '{"rows":3}'),
    ];
    await interrupt(path);
    expect(await load(path)).toMatchObject({ resumedAfterRows: 1 });
    await load(path, { restart: true });
    for (const other of others) expect(await readFile(other, 'utf8')).toBe('{"rows":3}');
    expect((await readdir(dir)).filter((name) => name.startsWith('notes'))).toHaveLength(3);
  });

  it.each([
    ['finished', load, (text: string) => text.replace('first', 'fixed')],
    ['interrupted', interrupt, (text: string) => text.replace('first', 'fixed')],
    ['extended', interrupt, (text: string) => `${text},mine,1\n`],
  ])('keeps the edited rejects of a run that was %s', async (name, run, edit) => {
    const path = await file(`${name}.csv`, `k,v\n,first\n${'e,1\n'.repeat(300)},last\n`);
    await run(path);
    const edited = edit(await readFile(`${path}.rejected`, 'utf8'));
    await writeFile(`${path}.rejected`, edited);

    // The second run replaces the file that the first wrote, because nobody has edited that.
    for (let i = 0; i < 2; i++) {
      const { rejectedFile = '' } = await load(path);
      expect(await readFile(`${path}.rejected`, 'utf8')).toBe(edited);
      expect(rejectedFile).toBe(`${path}.rejected.2`);
      expect((await readFile(rejectedFile, 'utf8')).match(/first|last|mine/g)).toEqual([
        'first',
        'last',
      ]);
    }
  });

  it('rejects in a dry run a time to live that the client would refuse', async () => {
    const source = await partsOf(piped('{"key":"a","value":"b","ttl":"9999999d"}'), {});
    expect(await previewImport(source, Date.now())).toMatchObject({ rejected: 1 });
  });

  it.each([
    [1024, undefined, 0, 0],
    [2000, 1500, 2, 1],
    [1_100_000, 2_000_000, 0, 1],
    [1_100_000, undefined, 2, 1],
  ])(
    'judges values of %i bytes in a dry run by the limit %s',
    async (...[size, limit, rejected, calls]) => {
      const input = piped(`{"key":"a","value":"${'x'.repeat(size)}"}\n`.repeat(2));
      let asked = 0;
      const report = await previewImport(await partsOf(input, {}), Date.now(), async () => {
        asked += 1;
        return limit;
      });
      expect([report.rejected, asked]).toEqual([rejected, calls]);
      expect(input.warnings).toHaveLength(limit === undefined && rejected > 0 ? 1 : 0);
    },
  );

  it('keeps the raw bytes of a rejected row', async () => {
    const row = Buffer.from('{"db":0,"key":"","type":"string","value":"\xff\x81"}\n', 'latin1');
    const rejectedPath = join(dir, 'raw.rejected');
    await load(piped(row, 100, 'binary'), { rejectedPath }, {});
    expect((await readFile(rejectedPath)).subarray(-row.length)).toEqual(row);
  });

  it('resumes only the same import', async () => {
    const path = await file('same.csv', 'k,v\na,1\n');
    const edit = (name: string, from: string, to: string) => async () =>
      await writeFile(name, (await readFile(name, 'utf8')).replace(from, to));
    const cases = [
      [{}, ignore, 'resuming after row 1'],
      [{ restart: true }, ignore, /^$/],
      [{ namespace: 'lww' }, ignore, 'the namespace changed'],
      [{ ttlMs: 600_000 }, ignore, 'the flags changed'],
      [{}, edit(path, '1', '2'), 'the file changed'],
      [{}, edit(`${path}.progress`, '"cluster":"', '"cluster":"0'), 'the cluster changed'],
      [{}, edit(`${path}.progress`, 'rows', 'x'), 'it is damaged'],
    ] as const;
    for (const [i, [options, change, note]] of cases.entries()) {
      await interrupt(path);
      await change();
      const notes: string[] = [];
      const report = await load(path, { ...options, note: async (text) => void notes.push(text) });
      expect(notes.join()).toMatch(note);
      expect(report.resumedAfterRows).toBe(i === 0 ? 1 : 0);
    }
  });

  it.each([
    ['titled.csv', 'Title\nk;v\na;1\nfix;x;BAD\n', { headerLine: 2 }],
    ['bare.csv', 'a,1\nfix,BAD,x\n', { columns: ['k', 'v'] }],
    ['array.json', '[{"k":"a","v":1},{"k":"fix",\n"vBAD":"x"}]', {}],
  ])('imports the corrected rejects of %s with the same options', async (name, text, how) => {
    await client.delete('fix');
    const { rejectedFile = '' } = await load(await file(name, text), {}, { ...COLUMNS, ...how });
    expect((await stat(rejectedFile)).mode & 0o777).toBe(0o600);
    await writeFile(rejectedFile, (await readFile(rejectedFile, 'utf8')).replace(/[,;]?BAD/, ''));

    expect(await load(rejectedFile, {}, { ...COLUMNS, ...how })).toMatchObject({
      rows: 1,
      written: 1,
    });
    expect(await texts('fix')).toEqual(['x']);
  });

  it('never overwrites a file that is redirected to standard input', async () => {
    const rejectedPath = await file('stdin.rejected', 'k,v\na,1\n,2\n');
    const stream = (await open(rejectedPath)).createReadStream({ autoClose: false });
    const input = new Input('standard input', stream);
    await expect(load(input, { rejectedPath })).rejects.toThrow('names the file to import');
  });

  it('needs a writable directory only for rejected rows, and never overwrites its input', async () => {
    const good = await file('good.csv', 'k,v\na,1\n');
    const rejectedPath = join(good, 'rejected');
    expect(await load(good, { rejectedPath })).toMatchObject({ written: 1 });
    await expect(load(await file('bad.csv', 'k,v\n,1\n'), { rejectedPath })).rejects.toThrow(
      'with --rejected',
    );
    await expect(load(good, { rejectedPath: good })).rejects.toThrow('names the file to import');
  });

  it('says how far it got when a pipe breaks off', async () => {
    const rows = Array.from({ length: 300 }, (_, i) => `q${i},1\n`).join('');
    await expect(load(piped(`k,v\n${rows}x,"open\n`))).rejects.toThrow(
      /line 302: .*\n300 rows written/,
    );
  });
});

describe('export', () => {
  it('carries siblings and expiry times into an import', async () => {
    const namespace = 'siblings';
    await client.put('cart', '=milk', { namespace, ttlMs: 600_000 });
    await client.put('cart', '', { namespace });
    const expiry = async (): Promise<number> =>
      (await client.get('cart', { namespace })).values[0]?.expiresAtMs ?? 0;
    const before = await expiry();
    const path = join(dir, 'carts.csv');
    const pages = client.scan({ namespace, prefix: 'cart' }).pages();
    await writeAtomically(path, (write) =>
      exportPages(pages, exportWriter('csv', namespace), { write, progress: ignore }),
    );
    await client.put('cart', 'later', { namespace });
    const beganMs = Date.now();
    await load(path, { namespace }, {});

    expect(await texts('cart', namespace)).toEqual(['=milk', '']);
    expect(Math.abs((await expiry()) - before)).toBeLessThanOrEqual(Date.now() - beganMs + 5);
    expect(await load(path, {}, {})).toMatchObject({ written: 0, rejected: 1 });
    const old = await file('old.csv', `key,value,expiresAt\na,b,${new Date(1).toISOString()}`);
    expect(await load(old, {}, {})).toMatchObject({ written: 0, expired: 1 });
  });

  it('keeps the old file when it fails', async () => {
    const path = await file('kept.csv', 'old');
    const failing = writeAtomically(path, (write) =>
      write('half').then(() => Promise.reject(new Interrupted())),
    );
    await expect(failing).rejects.toThrow(Interrupted);
    expect(await readFile(path, 'utf8')).toBe('old');
    expect((await readdir(dir)).filter((name) => name.startsWith('kept'))).toEqual(['kept.csv']);
  });

  it.each([
    [undefined, 0o600],
    [0o644, 0o600],
    [0o640, 0o640],
  ])('lets no other account read a file that had the mode %s', async (before, after) => {
    const path = join(dir, `mode-${before}`);
    if (before !== undefined) await chmod(await file(`mode-${before}`, 'old'), before);
    await writeAtomically(path, (write) => write('new'));
    expect((await stat(path)).mode & 0o777).toBe(after);
  });
});

describe('--batch', () => {
  const inNamespace = (namespace: string) => ({ options: { namespace } });

  async function batch(
    kind: BatchJob['kind'],
    lines: readonly string[] | Input,
    more: Partial<BatchJob> = {},
  ) {
    let output = '';
    const write = async (text: string): Promise<void> => void (output += text);
    const job: BatchJob = { kind, encoding: 'utf8', ...inNamespace('default'), ...more };
    const { exit } = await new Batch(job, { client, signal, write, nowMs: Date.now }).run(
      lines instanceof Input ? lines : piped(lines.join('\r\n'), 5),
    );
    return {
      exit,
      items: output
        .split('\n')
        .slice(0, -1)
        .map((line): unknown => JSON.parse(line)),
    };
  }

  it('answers every line in order and continues after a bad one', async () => {
    const puts = ['{"key":"{u}:1","value":"x"}', '{oops', '{"key":"{u}:1","value":{"n":1.0}}'];
    expect(await batch('put', puts)).toMatchObject({
      exit: 65,
      items: [{ key: '{u}:1' }, { line: 2, error: { code: 'KV_INPUT_INVALID' } }, { key: '{u}:1' }],
    });
    expect(await batch('get', ['{u}:1', 'none'])).toMatchObject({
      exit: 3,
      items: [{ value: '{"n":1.0}' }, { found: false }],
    });
    expect(await batch('delete', ['cart\tmilk'])).toMatchObject({ exit: 65 });
    expect(await batch('put', [])).toEqual({ exit: 0, items: [] });
  });

  it.each(FILE_FORMATS)('puts, gets and deletes the keys of a %s export', async (format) => {
    const writer = exportWriter(format, 'default');
    const key = `=${format},"1"`;
    const records = [{ key: Buffer.from(key), values: [{ value: Buffer.from('a\r\nb') }] }];
    const text = writer.start + writer.records(records, true) + writer.end;

    expect(await batch('put', piped(text))).toMatchObject({ exit: 0, items: [{ key }] });
    expect(await batch('get', piped(gzipSync(text)))).toMatchObject({
      items: [{ value: 'a\r\nb' }],
    });
    await batch('delete', piped(text));
    expect(await texts(key)).toEqual([]);
  });

  it.each([
    ['{"key":"j1"}{"key":"j2"}'],
    ['{"key":', '"j1"} {', '"key":"j2"}'],
    ['{"items":[{"key":"j1"},{"key":"j2"}]}'],
  ])('reads JSON in layout %#', async (...lines) => {
    expect(await batch('get', lines)).toMatchObject({ items: [{ key: 'j1' }, { key: 'j2' }] });
  });

  it.each([
    ['put', '{"key":"u","value":"x","expires":"2090-01-01T00:00:00Z"}', '"expires" is unknown'],
    ['put', '{"key":"u","value":"x","ifMissing":true}', '"ifMissing" is unknown'],
    ['get', '{"key":"u","ifAbsent":true}', '"ifAbsent" is unknown'],
    ['delete', '"u"', 'in quotes'],
    ['delete', 'u ', 'spaces'],
    ['delete', '0xff00', 'in hex'],
    ['put', '{"key":"u","value":"x","expiresAt":"2090-02-30T00:00:00Z"}', 'is not a time'],
    ['put', '{"kye":"u","value":[{"key":"u","value":"x"}]}', '"key" is missing'],
    ['get', '{"key":"75","key_encoding":"hex"}', '"key_encoding" is unknown'],
    ['delete', '{"key":"u","if_version":"1"}', 'rename it to "ifVersion"'],
    ['delete', 'u,x,utf8,utf8,,', 'without its header'],
    ['delete', 'damaged\n{"key":"u"}', 'the line is JSON'],
  ] as const)('fails a line of %s %s', async (kind, line, reason) => {
    const { exit, items } = await batch(kind, [line]);
    expect(items.at(-1)).toMatchObject({
      error: { message: expect.stringContaining(reason) as unknown },
    });
    expect(exit).toBe(65);
  });

  it('puts no line with an unknown field, unless a flag ignores it', async () => {
    for (const text of [
      '{"key":"extra","value":"x","source":null}',
      'key,value,source\nextra,x,1',
    ]) {
      await client.delete('extra');
      expect(await batch('put', piped(text))).toMatchObject({ exit: 65 });
      expect(await texts('extra')).toEqual([]);
      expect(await batch('put', piped(text), { ignoredFields: ['source'] })).toMatchObject({
        exit: 0,
      });
    }
    await expect(batch('put', ['{"ttl":"1h","items":[{"key":"a","value":"b"}]}'])).rejects.toThrow(
      '"ttl" beside',
    );
  });

  it('deletes no key that is from another namespace, or may be', async () => {
    await client.put('both', 'x');
    const line = '{"key":"both","namespace":"lww"}';
    await expect(batch('delete', [line])).rejects.toThrow('-n lww');
    await expect(batch('delete', ['both'], { options: {} })).rejects.toThrow('-n default');
    expect(await batch('delete', ['{"key":"other"}', line])).toMatchObject({ exit: 65 });
    expect(await texts('both')).toEqual(['x']);
  });

  it('says whether an id is repeated', async () => {
    const line = '{"key":"once","value":"x","id":"once-1"}';
    expect(await batch('put', [line, line], inNamespace('serial'))).toMatchObject({
      items: [{ repeated: false }, { repeated: true, id: 'once-1' }],
    });
  });

  it('keeps a lasting key that it has read from the default TTL', async () => {
    const namespace = 'lww';
    await client.put('lasting', 'x', { namespace, expiresAtMs: 'never' });
    const { items } = await batch('get', ['lasting'], inNamespace(namespace));
    expect(await batch('put', [JSON.stringify(items[0])], inNamespace(namespace))).toMatchObject({
      exit: 0,
    });
    expect((await client.get('lasting', { namespace })).expiresAtMs).toBeUndefined();
  });

  it.each(['KEY,VALUE', 'sep=,\nkey,value', '# made today\n\nkey,value'])(
    'reads the table below %j',
    async (header) => {
      const text = `${header}\ntitled,1\n`;
      expect(await batch('get', named('a.csv', text))).toMatchObject({
        items: [{ key: 'titled' }],
      });
      expect(await load(piped(text), {}, {})).toMatchObject({ written: 1 });
    },
  );

  it('takes keys with commas from a file that is named like a table', async () => {
    expect(await batch('get', named('keys.csv', 'geo:1,2\n'))).toMatchObject({
      items: [{ key: 'geo:1,2' }],
    });
  });

  it('refuses another table, and warns of plain keys that may be more', async () => {
    for (const input of [named('a.csv', 'sku,n\n1,x\n'), piped('key;price\n1;2\n')])
      await expect(batch('delete', input)).rejects.toThrow('looks like a table');
    const input = piped('a,1\nb,2');
    await batch('get', input);
    expect(input.warnings).toHaveLength(1);
    expect(await batch('get', named('a.csv', 'key\nx\n'))).toMatchObject({ items: [{ key: 'x' }] });
    expect(await batch('get', ['key', '"a"'], { isLiteral: true })).toMatchObject({ exit: 3 });
  });

  it.each(['{"key":"a"}', '{"key":"a', '{"key":oops', 'a'])(
    'answers %s before the next line arrives',
    async (line) => {
      const stream = new PassThrough();
      stream.write(`${line}\n`);
      const write = async (): Promise<void> => void stream.end();
      const job = { kind: 'get', encoding: 'utf8', options: {} } as const;
      await new Batch(job, { client, signal, write, nowMs: Date.now }).run(
        new Input('input', stream),
      );
      expect(stream.writableEnded).toBe(true);
    },
  );

  it('applies conditions, and refuses a misspelt or null one', async () => {
    const conditions = [
      '"ifAbsent":true',
      '"ifValue":"0"',
      '"ifValue":"0"',
      '"ifvalue":"1"',
      '"ifVersion":null',
    ];
    const lines = conditions.map((one, i) => `{"key":"c","value":"${i}",${one}}`);
    expect(await batch('put', lines, inNamespace('serial'))).toMatchObject({ exit: 4 });
    expect(await texts('c', 'serial')).toEqual(['1']);
  });

  it("reads another command's JSON output, and notices its failure", async () => {
    await client.put('gone', 'x', { namespace: 'siblings' });
    const envelope = (rest: object): string[] => [
      JSON.stringify({ schemaVersion: 1, command: 'scan', ...rest }, undefined, 2),
    ];
    await batch(
      'delete',
      envelope({ result: { items: [{ key: 'gone' }] }, warnings: [] }),
      inNamespace('siblings'),
    );
    expect(await texts('gone', 'siblings')).toEqual([]);
    await expect(batch('delete', envelope({ error: {} }))).rejects.toThrow('this input failed');
  });
});
