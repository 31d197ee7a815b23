import { open, readdir, rename, type FileHandle } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { KvError } from '../../../../core/errors.js';
import type { TableCheck } from '../../../../env/storage.js';
import { crc32c } from '../../../../stdx/crc32c.js';
import { makeDirectory, syncDirectory } from '../../files/directories.js';
import { nextTurn } from '../../turn.js';
import { isHeadless } from '../headless.js';
import { checkTable, findDamage, TRAILER_BYTES, type TableBlock } from './check-table.js';
import { FileDamage, masked, PART_BYTES, type FileCheck } from './file-check.js';
import { Manifest } from './manifest.js';

/** CURRENT holds one name. */
const CURRENT_BYTES_MAX = 64;

/**
 * Checks what LevelDB does not check when it reads: the files that name the tables of a store, then the tables, by their numbers from the one behind
 * `after` on. LevelDB may have the store open: a table that it deletes meanwhile is left out.
 * @throws KvError KV_STORE_FAILED when a file cannot be read for a reason that may pass
 */
export async function* checkTables(
  path: string,
  after?: string,
): AsyncGenerator<TableCheck, void, undefined> {
  const buffer = new Uint8Array(PART_BYTES);
  const check = (name: string, how: (bytes: number) => FileCheck<void>) =>
    checkFile(join(path, name), buffer, how);
  let named = '';
  const current = await check('CURRENT', function* (bytes) {
    named = yield* readCurrent(bytes);
  });
  if (current !== undefined) yield current;
  else if (await isHeadless(path).catch((cause: unknown) => refuseFile(path, cause)))
    yield missing('CURRENT');
  if (named === '') return;

  const manifest = new Manifest();
  const readOn = async (): Promise<TableCheck> =>
    (await check(named, (bytes) => manifest.readOn(bytes))) ?? missing(named);
  const first = await readOn();
  yield first;
  if (first.damage !== undefined) return;
  for (const number of inTurn([...manifest.tables.keys()], after)) {
    const listedBytes = manifest.tables.get(number);
    // It was deleted since.
    if (listedBytes === undefined) continue;
    const name = `${String(number).padStart(6, '0')}.ldb`;
    const found = await check(name, (bytes) => checkListed(bytes, listedBytes));
    if (found !== undefined) {
      yield found;
      continue;
    }
    const again = await readOn();
    if (again.damage !== undefined) yield again;
    else if (manifest.tables.has(number)) yield missing(name);
  }
}

function* readCurrent(bytes: number): FileCheck<string> {
  const content = yield { offset: 0, length: Math.min(bytes, CURRENT_BYTES_MAX) };
  const [, name] = /^(MANIFEST-\d+)\n$/.exec(new TextDecoder().decode(content)) ?? [];
  if (name === undefined) throw new FileDamage('names no MANIFEST');
  return name;
}

function* checkListed(bytes: number, listedBytes: number): FileCheck<void> {
  if (bytes !== listedBytes)
    throw new FileDamage(`has ${bytes} bytes and should have ${listedBytes}`);
  yield* checkTable(bytes);
}

/** In ascending order, those behind the one of that name first. */
function inTurn(numbers: readonly number[], after = ''): readonly number[] {
  const last = Number.parseInt(after, 10);
  const sorted = [...numbers].sort((a, b) => a - b);
  return [
    ...sorted.filter((number) => number > last),
    ...sorted.filter((number) => !(number > last)),
  ];
}

function missing(name: string): TableCheck {
  return { name, bytes: 0, damage: 'is missing', isReadable: false };
}

/** Where LevelDB's own repair puts what it cannot use. */
const LOST = 'lost';

/**
 * Makes the tables in a folder such that LevelDB reads them without ending the process: a block that is damaged is replaced by one that says nothing, and a
 * table that has no index any more is set aside. @throws Error when the disk fails
 */
export async function mendTables(path: string): Promise<void> {
  const buffer = new Uint8Array(PART_BYTES);
  for (const name of await readdir(path)) {
    if (!name.endsWith('.ldb')) continue;
    const blocks: TableBlock[] = [];
    const table = await checkFile(join(path, name), buffer, (bytes) =>
      findDamage(bytes, (block, isReadable) => {
        if (!isReadable) blocks.push(block);
      }),
    );
    if (table?.damage !== undefined) {
      await makeDirectory(join(path, LOST));
      await rename(join(path, name), join(path, LOST, name));
    } else if (blocks.length > 0) await blankOut(join(path, name), blocks);
  }
  await syncDirectory(path);
}

async function blankOut(path: string, blocks: readonly TableBlock[]): Promise<void> {
  const file = await open(path, 'r+');
  try {
    for (const { offset, length, blank } of blocks) {
      const stored = new Uint8Array(length + TRAILER_BYTES).fill(blank, 0, length);
      const sum = masked(crc32c(stored.subarray(0, length + 1)));
      new DataView(stored.buffer).setUint32(length + 1, sum, true);
      const { bytesWritten } = await file.write(stored, 0, stored.length, offset);
      if (bytesWritten < stored.length) throw new Error(`${path} cannot be written`);
    }
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Runs a check over a file, with a buffer for its parts; undefined when there is no such file. @throws KvError KV_STORE_FAILED */
async function checkFile(
  path: string,
  buffer: Uint8Array,
  how: (bytes: number) => FileCheck<void>,
): Promise<TableCheck | undefined> {
  const name = basename(path);
  let file: FileHandle | undefined;
  let bytes = 0;
  try {
    file = await open(path, 'r');
    bytes = (await file.stat()).size;
    await run(how(bytes), file, buffer);
    return { name, bytes, damage: undefined, isReadable: true };
  } catch (cause) {
    const code = cause instanceof Error && 'code' in cause ? cause.code : undefined;
    if (code === 'ENOENT') return undefined;
    if (cause instanceof FileDamage) {
      const { message: damage, isReadable } = cause;
      return { name, bytes, damage, isReadable };
    }
    if (code === 'EIO')
      return { name, bytes, damage: 'cannot be read from the disk', isReadable: false };
    return refuseFile(path, cause);
  } finally {
    await file?.close();
  }
}

/** @throws KvError KV_STORE_FAILED, since the reason may pass */
function refuseFile(path: string, cause: unknown): never {
  const why = cause instanceof Error ? cause.message : String(cause);
  throw new KvError('KV_STORE_FAILED', `${path} cannot be checked: ${why}`, { cause });
}

async function run(check: FileCheck<void>, file: FileHandle, buffer: Uint8Array): Promise<void> {
  let step = check.next(buffer);
  while (step.done !== true) {
    const { offset, length } = step.value;
    if (length === 0) await nextTurn();
    else await readWhole(file, buffer.subarray(0, length), offset);
    step = check.next(buffer.subarray(0, length));
  }
}

async function readWhole(file: FileHandle, part: Uint8Array, offset: number): Promise<void> {
  for (let at = 0; at < part.length;) {
    const { bytesRead } = await file.read(part, at, part.length - at, offset + at);
    if (bytesRead === 0) throw new FileDamage('was cut off');
    at += bytesRead;
  }
}
