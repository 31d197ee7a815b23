import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { UndoFile } from '../../../../src/cli/feed/undo-file.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';
import { temporaryDir } from '../../../support/temporary-dir.js';

type Options = Parameters<typeof UndoFile.prepare>[0];

const prepare = (options: Partial<Options>): Promise<UndoFile> =>
  UndoFile.prepare({
    path: undefined,
    name: 'undo.jsonl',
    namespace: 'copy',
    cursorPath: undefined,
    env: {},
    onCreated: () => Promise.resolve(),
    ...options,
  });
const record = (key: string) => ({ key: utf8Encode(key), values: [{ value: utf8Encode('v') }] });

it('creates no file until there is something to save', async () => {
  const dir = temporaryDir();
  const undo = await prepare({ path: join(dir, 'undo') });
  await undo.close();
  expect([undo.saved, readdirSync(dir)]).toEqual([undefined, []]);
});

it('has each record in a private file when its save resolves', async () => {
  const path = join(temporaryDir(), 'undo');
  const undo = await prepare({ path });
  const saveInTurn = async (lane: string): Promise<void> => {
    for (const key of [`${lane}1`, `${lane}2`]) {
      await undo.save(record(key));
      expect(readFileSync(path, 'utf8')).toContain(`"${key}"`);
    }
  };
  await Promise.all(['a', 'b', 'c'].map(saveInTurn));
  await undo.close();
  expect(undo.saved).toEqual({ file: path, files: [path], keys: 6 });
  expect(statSync(path).mode & 0o777).toBe(0o600);
  await expect(undo.save(record('late'))).rejects.toMatchObject({ code: 'KV_IO_FAILED' });
});

it('never writes to a file that exists, also beside another mend', async () => {
  const path = join(temporaryDir(), 'undo');
  writeFileSync(path, 'earlier');
  const both = [await prepare({ path }), await prepare({ path })];
  await Promise.all(both.map((undo) => undo.save(record('k')).finally(() => undo.close())));
  expect(new Set(both.map(({ saved }) => saved?.file))).toEqual(
    new Set([`${path}.2`, `${path}.3`]),
  );
  expect(readFileSync(path, 'utf8')).toBe('earlier');
});

it('fails every save if no default place can be written', async () => {
  const file = join(temporaryDir(), 'file');
  writeFileSync(file, '');
  const undo = await prepare({
    name: join(file, 'undo.jsonl'),
    env: { XDG_STATE_HOME: file },
  });
  for (const key of ['a', 'b'])
    await expect(undo.save(record(key))).rejects.toThrow('--no-undo-file');
  await undo.close();
  expect(undo.saved).toBeUndefined();
});

it('refuses a named file that it could not use, before the first save', async () => {
  const dir = temporaryDir();
  const path = join(dir, 'cursor');
  await expect(prepare({ path: dir })).rejects.toMatchObject({ code: 'KV_USAGE' });
  await expect(prepare({ path, cursorPath: path })).rejects.toMatchObject({ code: 'KV_USAGE' });
  await expect(prepare({ path: join(path, 'x') })).rejects.toMatchObject({ code: 'KV_IO_FAILED' });
});
