import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { Disk, LogFolder } from '../../../src/env/storage.js';
import { StoreDamage } from '../../../src/env/store-damage.js';
import { equalBytes, utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';

/** A data directory for one test. `remove` deletes it. */
export interface LogUnderTest {
  readonly disk: Disk;
  readonly remove: () => Promise<void>;
}

const text = utf8Encode;

/** Defines the tests that every `LogFolder` implementation must pass. */
export function logFolderConformance(name: string, make: () => Promise<LogUnderTest>): void {
  describe(name, () => {
    let under: LogUnderTest;
    let log: LogFolder;

    beforeEach(async () => {
      under = await make();
      await under.disk.lock();
      log = await under.disk.openLog('log');
    });
    afterEach(async () => {
      await log.close();
      await under.disk.unlock();
      await under.remove();
    });

    const read = async (file: string, position = 0, length = 100): Promise<string> =>
      utf8Decode(await log.read(file, position, length));

    it('reads back the initial and the appended content of a file', async () => {
      await log.create('1.seg', text('head'));
      await log.write('1.seg', 4, text(' body'));
      expect(await read('1.seg')).toBe('head body');
      expect(await read('1.seg', 5, 3)).toBe('bod');
      expect(await read('1.seg', 7, 10)).toBe('dy');
      expect(await read('1.seg', 9, 10)).toBe('');
    });

    it('overwrites bytes in place without changing their neighbours', async () => {
      await log.create('1.seg', text('abcdef'));
      await log.write('1.seg', 2, text('CD'));
      expect(await read('1.seg')).toBe('abCDef');
    });

    it('lets the caller reuse its buffer once a change has resolved', async () => {
      const content = text('1234');
      await log.create('a', content);
      content.fill(0);
      const more = text('5678');
      await log.write('a', 4, more);
      more.fill(0);
      expect(await read('a')).toBe('12345678');
    });

    it('returns each read as a plain, unshared Uint8Array', async () => {
      await log.create('a', text('1234'));
      const content = await log.read('a', 1, 2);
      expect(content.constructor).toBe(Uint8Array);
      expect(content.buffer.byteLength).toBe(2);
      content.fill(0);
      expect(await read('a')).toBe('1234');
    });

    it('reads a gap in a file as zeros', async () => {
      await log.create('a', text('1'));
      await log.write('a', 10_000, text('2'));
      expect(await read('a', 0, 20_000)).toBe(`1${'\0'.repeat(9_999)}2`);
    });

    it('lists every file with its length', async () => {
      expect(await log.list()).toEqual([]);
      await log.create('b', text('22'));
      await log.create('a', new Uint8Array());
      await log.write('b', 2, text('3'));
      expect(await log.list()).toEqual([
        { name: 'a', bytes: 0 },
        { name: 'b', bytes: 3 },
      ]);
    });

    it('truncates and removes files', async () => {
      await log.create('a', text('123456'));
      await log.create('b', text('1'));
      await log.cut('a', 2);
      await log.remove('b');
      expect(await log.list()).toEqual([{ name: 'a', bytes: 2 }]);
      expect(await read('a')).toBe('12');
      await log.write('a', 2, text('x'));
      expect(await read('a')).toBe('12x');
    });

    it('does not restore truncated bytes when the file grows again', async () => {
      await log.create('a', text('123456'));
      await log.cut('a', 2);
      await log.write('a', 4, text('x'));
      expect(await read('a')).toBe('12\0\0x');
    });

    it('completes reads that started before their file was removed', async () => {
      await log.create('a', new Uint8Array(300_000).fill(7));
      const reads = Array.from(
        { length: 20 },
        async (_, i) => await log.read('a', i * 10_000, 100_000),
      );
      await log.remove('a');
      for (const content of await Promise.all(reads))
        expect(equalBytes(content, new Uint8Array(100_000).fill(7))).toBe(true);
      await expect(log.read('a', 0, 1)).rejects.toBeInstanceOf(StoreDamage);
      await log.create('a', text('new'));
      expect(await read('a')).toBe('new');
    });

    it('reports damage when a missing file is read', async () => {
      await expect(log.read('a', 0, 1)).rejects.toBeInstanceOf(StoreDamage);
    });

    it('keeps its files across a reopen', async () => {
      await log.create('a', text('1'));
      await log.write('a', 1, text('2'));
      await log.close();
      log = await under.disk.openLog('log');
      expect(await read('a')).toBe('12');
    });

    it('finishes pending changes on close and rejects later ones', async () => {
      await log.create('a', text('1'));
      let written = 0;
      const count = (): void => void (written += 1);
      void log.write('a', 1, text('23')).then(count);
      void log.create('b', text('4')).then(count);
      await log.close();
      expect(written).toBe(2);
      await expect(log.read('a', 0, 1)).rejects.toMatchObject({ code: 'KV_STORE_FAILED' });
      await expect(log.write('a', 0, text('x'))).rejects.toMatchObject({ code: 'KV_STORE_FAILED' });
      log = await under.disk.openLog('log');
      expect(await read('a')).toBe('123');
    });

    it('cannot be opened twice and is isolated from other folders', async () => {
      await expect(under.disk.openLog('log')).rejects.toMatchObject({ code: 'KV_DATA_DIR_LOCKED' });
      const other = await under.disk.openLog('other');
      await other.create('a', text('1'));
      expect(await log.list()).toEqual([]);
      await other.close();
    });

    it('refuses to create a file twice, and rejects all changes after a failed one', async () => {
      await log.create('a', text('1'));
      await expect(log.create('a', text('2'))).rejects.toBeInstanceOf(KvError);
      await expect(log.write('a', 1, text('2'))).rejects.toMatchObject({ code: 'KV_STORE_FAILED' });
      expect(await read('a')).toBe('1');
      await log.close();
      log = await under.disk.openLog('log');
      await log.write('a', 1, text('2'));
      expect(await read('a')).toBe('12');
    });
  });
}
