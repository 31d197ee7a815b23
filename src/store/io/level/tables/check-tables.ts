import { open, readdir, rename, type FileHandle } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { KvError } from '../../../../core/errors.js';
import type { TableCheck } from '../../../../env/storage.js';
import { WriteLogDamage } from '../../../../env/store-damage.js';
import { makeDirectory, syncDirectory } from '../../../../host/directories.js';
import { errorCode, errorMessage } from '../../../../stdx/as-error.js';
import { isHeadless } from '../headless.js';
import { blankBlocks } from './blank-table.js';
import { checkTable, findDamage, type TableBlock } from './check-table.js';
import { checkWriteLog } from './check-write-log.js';
import { FileDamage, PART_BYTES, type FileCheck } from './file-check.js';
import { Manifest, tableName } from './manifest.js';
import { runCheck } from './run-check.js';

/** CURRENT holds a single file name. */
const CURRENT_BYTES_MAX = 64;

/**
 * Checks the files that LevelDB does not verify on read: CURRENT, the MANIFEST, then the tables by
 * number, starting after `after`. The store may be open; tables that LevelDB deletes during the
 * check are skipped.
 * @throws KvError KV_STORE_FAILED on a read error that may be transient
 */
export async function* checkTables(
  path: string,
  after?: string,
): AsyncGenerator<TableCheck, void, undefined> {
  const buffer = new Uint8Array(PART_BYTES);
  const check = (name: string, how: (bytes: number) => FileCheck<void>) =>
    checkFile(join(path, name), buffer, how);
  let named = '';
  const checkCurrent = (): Promise<TableCheck | undefined> =>
    check('CURRENT', function* (bytes) {
      named = yield* readCurrent(bytes);
    });
  const current = await checkCurrent();
  if (current !== undefined) yield current;
  else if (await isHeadless(path).catch((cause: unknown) => refuseFile(path, cause)))
    yield missingFile('CURRENT');
  if (named === '') return;

  const manifest = new Manifest();
  /** Returns undefined if LevelDB has been reopened, which replaces its MANIFEST. */
  const readOn = async (name = named): Promise<TableCheck | undefined> => {
    const read = await check(name, (bytes) => manifest.readOn(bytes));
    if (read === undefined) await checkCurrent();
    return name === named ? (read ?? missingFile(name)) : undefined;
  };
  const first = await readOn();
  yield* first === undefined ? checkTables(path, after) : [first];
  if (first === undefined || first.damage !== undefined) return;
  for (const number of orderTablesAfter([...manifest.tables.keys()], after)) {
    const listedBytes = manifest.tables.get(number)?.bytes;
    // The table was deleted during the check.
    if (listedBytes === undefined) continue;
    const name = tableName(number);
    const found = await check(name, (bytes) => checkListed(bytes, listedBytes));
    if (found !== undefined) {
      yield found;
      continue;
    }
    const again = await readOn();
    if (again === undefined) {
      yield* checkTables(path, name);
      return;
    }
    if (again.damage !== undefined) yield again;
    else if (manifest.tables.has(number)) yield missingFile(name);
  }
}

/**
 * Names the tables of a closed store. Returns undefined if its MANIFEST is missing or damaged.
 * @throws KvError KV_STORE_FAILED
 */
export async function listedTables(path: string): Promise<readonly string[] | undefined> {
  const buffer = new Uint8Array(PART_BYTES);
  const manifest = new Manifest();
  let named = '';
  await checkFile(join(path, 'CURRENT'), buffer, function* (bytes) {
    named = yield* readCurrent(bytes);
  });
  if (named === '') return undefined;
  const read = await checkFile(join(path, named), buffer, (bytes) => manifest.readOn(bytes));
  return read?.isReadable === true && read.damage === undefined
    ? [...manifest.tables.keys()].map(tableName)
    : undefined;
}

/** @throws WriteLogDamage if opening the LevelDB would drop synced writes; KvError KV_STORE_FAILED */
export async function refuseDamagedWriteLog(path: string): Promise<void> {
  const names = await readdir(path).catch((cause: unknown) =>
    errorCode(cause) === 'ENOENT' ? [] : refuseFile(path, cause),
  );
  for (const name of names.filter((one) => /^\d+\.log$/.test(one))) {
    const found = await checkFile(join(path, name), new Uint8Array(PART_BYTES), checkWriteLog);
    if (found?.damage !== undefined)
      throw new WriteLogDamage(`The file ${basename(path)}/${name} ${found.damage}`);
  }
}

function* readCurrent(bytes: number): FileCheck<string> {
  const content = yield { offset: 0, length: Math.min(bytes, CURRENT_BYTES_MAX) };
  const [, name] = /^(MANIFEST-\d+)\n$/.exec(new TextDecoder().decode(content)) ?? [];
  if (name === undefined) throw new FileDamage('does not point to a MANIFEST');
  return name;
}

function* checkListed(bytes: number, listedBytes: number): FileCheck<void> {
  if (bytes !== listedBytes) throw new FileDamage(`has ${bytes} bytes instead of ${listedBytes}`);
  yield* checkTable(bytes);
}

/** Orders table numbers ascending, starting after the table named `after` and wrapping around. */
function orderTablesAfter(numbers: readonly number[], after = ''): readonly number[] {
  const last = Number.parseInt(after, 10);
  const sorted = [...numbers].sort((a, b) => a - b);
  return [
    ...sorted.filter((number) => number > last),
    ...sorted.filter((number) => !(number > last)),
  ];
}

function missingFile(name: string): TableCheck {
  return { name, bytes: 0, damage: 'is missing', isReadable: false };
}

/** The folder where LevelDB's repair moves unusable files. */
const LOST = 'lost';

/**
 * Repairs the tables in a folder so that LevelDB can read them without aborting. Blanks unreadable
 * blocks, and moves tables with no usable index aside.
 * @throws Error on an I/O failure
 */
export async function repairTables(path: string): Promise<void> {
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
    } else if (blocks.length > 0) await blankBlocks(join(path, name), blocks);
  }
  await syncDirectory(path);
}

/**
 * Runs a check on a file, reading into `buffer`. Returns undefined if the file does not exist.
 * @throws KvError KV_STORE_FAILED
 */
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
    await runCheck(how(bytes), file.fd, buffer);
    return { name, bytes, damage: undefined, isReadable: true };
  } catch (cause) {
    const code = errorCode(cause);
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

/**
 * @throws KvError KV_STORE_FAILED rather than reporting damage, because the cause may be transient
 */
function refuseFile(path: string, cause: unknown): never {
  const why = errorMessage(cause);
  throw new KvError('KV_STORE_FAILED', `${path} cannot be checked: ${why}`, { cause });
}
