import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { History } from '../../../../src/cli/shell/history.js';
import { temporaryDir } from '../../../support/temporary-dir.js';

async function open(path: string, warnings: string[] = []): Promise<History> {
  const history = new History(
    () => path,
    async (text) => void warnings.push(text),
  );
  await history.load();
  return history;
}

it('keeps no password, and saves no mistake', async () => {
  const path = `${temporaryDir()}/kv/history`;
  const history = await open(path);
  for (const line of ['get a', 'get a', ' put a pw', 'put db/password pw', 'restore s3://a:pw@b'])
    await history.add(line, 0);
  for (const line of ['pw', 'AUTH a pw', 'user create a pw', 'get a --password pw', 'gte a'])
    await history.add(line, 2);
  expect(history.lines).toEqual(['get a', 'gte a']);
  expect((await open(path)).lines).toEqual(['get a']);
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

it('keeps no command of several lines, whose later lines would come back as commands', async () => {
  const history = await open(`${temporaryDir()}/history`);
  await history.add("put k 'a\ndelete b\n'", 0);
  expect(history.lines).toEqual([]);
});

it('shortens a long file', async () => {
  const path = `${temporaryDir()}/history`;
  writeFileSync(path, `old\n${'new\n'.repeat(1_000)}`);
  await open(path);
  expect(readFileSync(path, 'utf8')).toBe('new\n'.repeat(1_000));
});

it('warns once about a file that it cannot use, and goes on', async () => {
  const warnings: string[] = [];
  const history = await open(temporaryDir(), warnings);
  await history.add('status', 0);
  expect([history.lines, warnings.length]).toEqual([['status'], 1]);
});
