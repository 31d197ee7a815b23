import { chmodSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { newKeyLine, readKeyFile } from '../../../src/host/objects/key-file.js';
import { failureOf } from '../../support/objects/contents.js';
import { runKv } from '../../support/processes/kv-process.js';
import { temporaryDir } from '../../support/temporary-dir.js';

let path: string;
beforeEach(() => {
  path = join(temporaryDir(), 'backup.key');
});

function read(text: string, encoding: BufferEncoding = 'utf8'): ReturnType<typeof readKeyFile> {
  writeFileSync(path, text, { encoding, mode: 0o600 });
  return readKeyFile(path);
}

it.each(['utf8', 'utf16le'] as const)('reads keys in %s with a BOM and CRLF', async (encoding) => {
  const text = `\uFEFF${newKeyLine()}\n${newKeyLine()}`.replaceAll('\n', ' \r\n');
  expect((await read(text, encoding)).map(({ id }) => id)).toEqual(text.match(/(?<=# key )\w+/g));
});

it('refuses a mistyped key without quoting it, an empty file, and one that others can read', async () => {
  const text = newKeyLine().replace(/.\n$/, (last) => (last === 'Q\n' ? 'P' : 'Q'));
  const line = await failureOf(read(text));
  expect(line).toContain(`KV_CONFIG_INVALID: line 2 of ${path}`);
  expect(line).not.toContain(text.slice(-30, -20));
  expect(await failureOf(read('# none'))).toContain('has no key');
  chmodSync(path, 0o644);
  expect(await failureOf(read(newKeyLine()))).toContain('chmod 600');
});

it('`kv backup keygen` adds keys, and never overwrites or prints one', async () => {
  const keygen = ['backup', 'keygen', path];
  const created = await runKv(keygen);
  expect(await runKv(keygen)).toMatchObject({ code: 2 });
  const rotated = await runKv([...keygen, '--rotate', '--json']);
  const [id, earlier] = (await readKeyFile(path)).map((key) => key.id);
  expect(created.stdout).toContain(earlier);
  expect(JSON.parse(rotated.stdout)).toMatchObject({ result: { id, earlierIds: [earlier] } });
  expect(created.stdout + rotated.stdout).not.toContain('SECRET');
  expect(readdirSync(dirname(path))).toEqual(['backup.key']);
});
