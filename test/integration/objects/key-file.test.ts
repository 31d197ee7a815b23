import { execFileSync, spawn } from 'node:child_process';
import { chmodSync, chownSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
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

it('reads a pipe once, however often its keys are needed', async () => {
  const script = 'printf %s "$0" >"$1"; exec cat';
  execFileSync('mkfifo', [path]);
  const writer = spawn('sh', ['-c', script, newKeyLine(), path]);
  onTestFinished(() => void writer.kill());
  const [key] = await readKeyFile(path);
  // A second read would find nothing here, or wait for ever for another writer.
  rmSync(path);
  expect((await readKeyFile(path))[0]?.id).toBe(key?.id);
});

it("accepts the mode 0440 of systemd's credentials, but not 0444", async () => {
  vi.stubEnv('CREDENTIALS_DIRECTORY', dirname(path));
  onTestFinished(() => void vi.unstubAllEnvs());
  await read(newKeyLine());
  // Root's files may have this mode anywhere.
  if (process.getuid?.() === 0) chownSync(path, 1, 1);
  chmodSync(path, 0o440);
  expect(await readKeyFile(path)).toHaveLength(1);
  chmodSync(path, 0o444);
  expect(await failureOf(readKeyFile(path))).toContain('other users');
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
