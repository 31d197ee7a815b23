import { beforeEach, describe, expect, it } from 'vitest';
import type { LogFolder } from '../../../src/env/storage.js';
import { StoreDamage } from '../../../src/env/store-damage.js';
import { MemoryDisk } from '../../../src/sim/memory-disk.js';
import { SeededRandom } from '../../../src/sim/seeded-random.js';
import { drawnSurvivors, type CrashPiece, type Survivors } from '../../../src/sim/survivors.js';
import { utf8Decode, utf8Encode } from '../../../src/stdx/bytes.js';
import { Gate, turn } from '../../support/store/store-harness.js';

const PAGE = 4096;
const text = utf8Encode;

let gate: Gate;
let disk: MemoryDisk;
let log: LogFolder;

beforeEach(async () => {
  gate = new Gate();
  disk = new MemoryDisk({ hold: gate.hold });
  log = await disk.openLog('log');
});

/**
 * A file's content after a reopen: one letter per page, `.` for a zeroed page. Undefined if the
 * file is missing.
 */
async function pagesAfterReopen(name = 'a', from = disk): Promise<string | undefined> {
  const folder = await from.openLog('log');
  const file = (await folder.list()).find((each) => each.name === name);
  const content = file && (await folder.read(name, 0, file.bytes));
  await folder.close();
  if (content === undefined) return undefined;
  let letters = '';
  for (let at = 0; at < content.length; at += PAGE)
    letters += content[at] === 0 ? '.' : String.fromCharCode(content[at]!);
  return letters;
}

/** One page per letter, filled with that letter. */
function pages(letters: string): Uint8Array {
  const content = new Uint8Array(letters.length * PAGE);
  for (let i = 0; i < letters.length; i++)
    content.fill(letters.charCodeAt(i), i * PAGE, (i + 1) * PAGE);
  return content;
}

/** Crashes during a change. `survives` decides which pieces reach the disk. */
async function crashDuring(change: () => Promise<void>, survives: Survivors): Promise<void> {
  gate.shut('sync');
  void change();
  await turn();
  disk.crash(survives);
  await gate.open();
}

/** Returns the given decisions in order, then repeats the last. */
function responses(...given: boolean[]): Survivors {
  return () => (given.length > 1 ? given.shift() : given[0]) ?? false;
}

/** Only pieces of these kinds reach the disk. */
function only(...kinds: CrashPiece[]): Survivors {
  return (piece) => kinds.includes(piece);
}

describe('a crash during a write to a log file', () => {
  beforeEach(async () => {
    await log.create('a', pages('ab'));
  });
  const append = (): Promise<void> => log.write('a', 2 * PAGE, pages('cde'));

  it.each([
    ['nothing', () => false, 'ab'],
    ['all of it', () => true, 'abcde'],
    ['the length without the data', only('length'), 'ab...'],
    ['the data without the length', only('page'), 'ab'],
    ['any of its pages', responses(true, false, true), 'abc.e'],
    ['its first pages', responses(true, true, true, false, true, false), 'abc'],
  ] as const)('may leave %s', async (_, survives, left) => {
    await crashDuring(append, survives);
    expect(await pagesAfterReopen()).toBe(left);
  });

  it('keeps the old content of pages whose overwrite is lost', async () => {
    await log.write('a', 2 * PAGE, pages('c'));
    await crashDuring(() => log.write('a', 0, pages('xyz')), responses(false, true, false));
    expect(await pagesAfterReopen()).toBe('ayc');
  });

  it('keeps the old bytes of a partial page that the write extended', async () => {
    await log.write('a', 2 * PAGE, text('old'));
    await crashDuring(() => log.write('a', 2 * PAGE + 3, text('new')), only('length'));
    log = await disk.openLog('log');
    expect(utf8Decode(await log.read('a', 2 * PAGE, 9))).toBe('old\0\0\0');
  });
});

it("a killed process's unsynced write is visible after a restart, but a crash can still lose it", async () => {
  await log.create('a', pages('a'));
  gate.shut('sync');
  void log.write('a', PAGE, pages('bc'));
  await turn();
  disk.crash('kept');
  await gate.open();
  expect(await pagesAfterReopen()).toBe('abc');
  log = await disk.openLog('log');
  await log.write('a', PAGE, pages('b'));
  disk.crash('lost');
  expect(await pagesAfterReopen()).toBe('ab.');
});

describe('a crash during a create, remove or truncate', () => {
  beforeEach(async () => {
    await log.create('a', pages('ab'));
  });

  it.each([
    ['missing', only('page', 'length'), undefined],
    ['empty', only('name'), ''],
    ['without its data', only('name', 'length'), '..'],
    ['complete', () => true, 'xy'],
  ] as const)('may leave a new file %s', async (_, survives, left) => {
    await crashDuring(() => log.create('new', pages('xy')), survives);
    expect(await pagesAfterReopen('new')).toBe(left);
    expect(await pagesAfterReopen()).toBe('ab');
  });

  it('may or may not remove the file', async () => {
    await crashDuring(
      () => log.remove('a'),
      () => false,
    );
    expect(await pagesAfterReopen()).toBe('ab');
    log = await disk.openLog('log');
    await crashDuring(
      () => log.remove('a'),
      () => true,
    );
    expect(await pagesAfterReopen()).toBeUndefined();
  });

  it('may or may not truncate the file', async () => {
    await crashDuring(
      () => log.cut('a', PAGE),
      () => false,
    );
    expect(await pagesAfterReopen()).toBe('ab');
    log = await disk.openLog('log');
    await crashDuring(
      () => log.cut('a', PAGE),
      () => true,
    );
    expect(await pagesAfterReopen()).toBe('a');
    log = await disk.openLog('log');
    await log.write('a', 2 * PAGE, pages('c'));
    expect(utf8Decode(await log.read('a', PAGE, 2))).toBe('\0\0');
  });
});

it('every completed change survives any crash', async () => {
  const random = new SeededRandom(7);
  const left = new Set<string>();
  for (let round = 0; round < 200; round++) {
    disk = new MemoryDisk({ hold: gate.hold });
    log = await disk.openLog('log');
    await log.create('a', pages('a'));
    await log.create('gone', pages('x'));
    await log.remove('gone');
    await log.write('a', PAGE, pages('b'));
    await crashDuring(() => log.write('a', 2 * PAGE, pages('cd')), drawnSurvivors(random));
    const found = await pagesAfterReopen();
    expect(found).toMatch(/^ab/);
    expect(await pagesAfterReopen('gone')).toBeUndefined();
    left.add(found ?? 'no file');
  }
  expect([...left].sort()).toEqual(['ab', 'ab.', 'ab..', 'ab.d', 'abc', 'abc.', 'abcd']);
});

describe('a failed change', () => {
  const failed = { code: 'KV_STORE_FAILED' };

  beforeEach(async () => {
    await log.create('a', pages('a'));
  });

  it('may be visible after a failed sync, but a crash loses it unless it is rewritten', async () => {
    disk.failWrites('log', 'sync');
    await expect(log.write('a', PAGE, pages('bc'))).rejects.toMatchObject(failed);
    await log.close();
    expect(await pagesAfterReopen()).toBe('abc');
    expect(await pagesAfterReopen('a', disk.copy())).toBe('a');
    log = await disk.openLog('log');
    await log.write('a', 2 * PAGE, pages('c'));
    disk.crash();
    expect(await pagesAfterReopen()).toBe('a.c');
  });

  it('is half written after a write error, and all later changes fail', async () => {
    disk.failWrites('log', 'write');
    await expect(log.write('a', PAGE, pages('bcde'))).rejects.toMatchObject(failed);
    disk.healWrites('log');
    await expect(log.remove('a')).rejects.toMatchObject(failed);
    await log.close();
    expect(await pagesAfterReopen()).toBe('abc');
  });

  it('recurs until a reopen or until the disk is healed, as configured', async () => {
    for (const until of ['opened', 'healed'] as const) {
      disk.failWrites('log', 'write', until);
      await expect(log.write('a', 0, pages('x'))).rejects.toMatchObject(failed);
      await log.close();
      log = await disk.openLog('log');
      const again = log.write('a', 0, pages('a'));
      await (until === 'opened' ? again : expect(again).rejects.toMatchObject(failed));
    }
    disk.healWrites('log');
    await log.close();
    log = await disk.openLog('log');
    await log.write('a', 0, pages('b'));
  });

  it('may remove a file that a crash restores', async () => {
    disk.failWrites('log', 'sync');
    await expect(log.remove('a')).rejects.toMatchObject(failed);
    expect(await log.list()).toEqual([]);
    disk.crash();
    expect(await pagesAfterReopen()).toBe('a');
  });

  it('reports a full disk, counting file growth and removal', async () => {
    await log.create('b', pages('b'));
    disk.setFreeBytes(3 * PAGE);
    await log.write('a', PAGE, pages('xy'));
    expect(await disk.freeBytes()).toBe(PAGE);
    await log.remove('b');
    expect(await disk.freeBytes()).toBe(2 * PAGE);
    await expect(log.write('a', 3 * PAGE, pages('123'))).rejects.toThrow(/no space left/);
  });
});

describe('the files of a log folder', () => {
  beforeEach(async () => {
    await log.create('a', text('abcdef'));
  });

  it('can be permanently corrupted in part', async () => {
    disk.logFiles('log').damage({ name: 'a', position: 2, length: 2 }, () => text('XY'));
    disk.crash();
    log = await disk.openLog('log');
    expect(await log.read('a', 0, 9)).toEqual(text('abXYef'));
  });

  it('can have an unreadable region', async () => {
    const files = disk.logFiles('log');
    files.failReads({ name: 'a', position: 2, length: 2 });
    await expect(log.read('a', 0, 3)).rejects.toBeInstanceOf(StoreDamage);
    expect(await log.read('a', 4, 2)).toEqual(text('ef'));
    files.healReads();
    expect(await log.read('a', 0, 3)).toEqual(text('abc'));
  });

  it('can vanish', async () => {
    disk.logFiles('log').apply({ kind: 'remove', name: 'a' }, true);
    await expect(log.read('a', 0, 3)).rejects.toBeInstanceOf(StoreDamage);
  });

  it('are independent in a disk copy', async () => {
    const copy = disk.copy();
    await log.write('a', 0, text('x'));
    const folder = await copy.openLog('log');
    expect(await folder.read('a', 0, 9)).toEqual(text('abcdef'));
  });
});
