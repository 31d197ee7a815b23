import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../src/core/errors.js';
import type { Disk, LogFolder } from '../../src/env/storage.js';
import { StoreDamage } from '../../src/env/store-damage.js';
import { equalBytes, utf8Decode, utf8Encode } from '../../src/stdx/bytes.js';

/** A data directory for one test, which `remove` takes away again. */
export interface LogUnderTest {
  readonly disk: Disk;
  readonly remove: () => Promise<void>;
}

const text = utf8Encode;

/** What every log folder must do; run on each implementation. */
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

    it('a file has what it was created with, and what was written at its end', async () => {
      await log.create('1.seg', text('head'));
      await log.write('1.seg', 4, text(' body'));
      expect(await read('1.seg')).toBe('head body');
      expect(await read('1.seg', 5, 3)).toBe('bod');
      expect(await read('1.seg', 7, 10)).toBe('dy');
      expect(await read('1.seg', 9, 10)).toBe('');
    });

    it('what is written again in place keeps what is around it', async () => {
      await log.create('1.seg', text('abcdef'));
      await log.write('1.seg', 2, text('CD'));
      expect(await read('1.seg')).toBe('abCDef');
    });

    it('changes that overlap come in the order in which they were asked for', async () => {
      const changes = [log.create('a', text('1'))];
      for (let i = 1; i < 50; i++) changes.push(log.write('a', i, text(String(i % 10))));
      changes.push(log.cut('a', 20), log.write('a', 20, text('end')));
      await Promise.all(changes);
      expect(await read('a')).toBe('11234567890123456789end');
    });

    it('the caller may reuse its bytes when a change has resolved', async () => {
      const content = text('1234');
      await log.create('a', content);
      content.fill(0);
      const more = text('5678');
      await log.write('a', 4, more);
      more.fill(0);
      expect(await read('a')).toBe('12345678');
    });

    it('what is read is a plain byte array of its own', async () => {
      await log.create('a', text('1234'));
      const content = await log.read('a', 1, 2);
      expect(content.constructor).toBe(Uint8Array);
      expect(content.buffer.byteLength).toBe(2);
      content.fill(0);
      expect(await read('a')).toBe('1234');
    });

    it('what was never written between two parts of a file is zeros', async () => {
      await log.create('a', text('1'));
      await log.write('a', 10_000, text('2'));
      expect(await read('a', 0, 20_000)).toBe(`1${'\0'.repeat(9_999)}2`);
    });

    it('a list has every file with its length', async () => {
      expect(await log.list()).toEqual([]);
      await log.create('b', text('22'));
      await log.create('a', new Uint8Array());
      await log.write('b', 2, text('3'));
      expect(await log.list()).toEqual([
        { name: 'a', bytes: 0 },
        { name: 'b', bytes: 3 },
      ]);
    });

    it('a file that was cut ends there, and one that was removed is gone', async () => {
      await log.create('a', text('123456'));
      await log.create('b', text('1'));
      await log.cut('a', 2);
      await log.remove('b');
      expect(await log.list()).toEqual([{ name: 'a', bytes: 2 }]);
      expect(await read('a')).toBe('12');
      await log.write('a', 2, text('x'));
      expect(await read('a')).toBe('12x');
    });

    it('what was cut does not come back when the file grows again', async () => {
      await log.create('a', text('123456'));
      await log.cut('a', 2);
      await log.write('a', 4, text('x'));
      expect(await read('a')).toBe('12\0\0x');
    });

    it('a read that began before its file was removed ends as usual', async () => {
      await log.create('a', new Uint8Array(300_000).fill(7));
      const reads = Array.from({ length: 20 }, (_, i) => log.read('a', i * 10_000, 100_000));
      await log.remove('a');
      for (const content of await Promise.all(reads))
        expect(equalBytes(content, new Uint8Array(100_000).fill(7))).toBe(true);
      await expect(log.read('a', 0, 1)).rejects.toBeInstanceOf(StoreDamage);
      await log.create('a', text('new'));
      expect(await read('a')).toBe('new');
    });

    it('a file that is missing is damage to who reads it', async () => {
      await expect(log.read('a', 0, 1)).rejects.toBeInstanceOf(StoreDamage);
    });

    it('all files are there after the folder is opened again', async () => {
      await log.create('a', text('1'));
      await log.write('a', 1, text('2'));
      await log.close();
      log = await under.disk.openLog('log');
      expect(await read('a')).toBe('12');
    });

    it('a close waits for the changes that were asked for, and refuses later ones', async () => {
      await log.create('a', text('1'));
      let written = 0;
      const count = (): void => void (written += 1);
      void log.write('a', 1, text('2')).then(count);
      void log.write('a', 2, text('3')).then(count);
      await log.close();
      expect(written).toBe(2);
      await expect(log.read('a', 0, 1)).rejects.toMatchObject({ code: 'KV_STORE_FAILED' });
      await expect(log.write('a', 0, text('x'))).rejects.toMatchObject({ code: 'KV_STORE_FAILED' });
      log = await under.disk.openLog('log');
      expect(await read('a')).toBe('123');
    });

    it('a folder is open once, and folders are separate', async () => {
      await expect(under.disk.openLog('log')).rejects.toMatchObject({ code: 'KV_DATA_DIR_LOCKED' });
      const other = await under.disk.openLog('other');
      await other.create('a', text('1'));
      expect(await log.list()).toEqual([]);
      await other.close();
    });

    it('a file is created once, and after a failed change every later one fails', async () => {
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
