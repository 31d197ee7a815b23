import { open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { KvError } from '../../../core/errors.js';
import type { DamageCut, KeyBounds } from '../../../env/storage.js';
import { syncDirectory } from '../../../host/directories.js';
import { errorCode, errorMessage } from '../../../stdx/as-error.js';
import { compareBytes, concatBytes } from '../../../stdx/bytes.js';
import { blankBlocks, blankTable } from './tables/blank-table.js';
import { BlockReader } from './tables/block-reader.js';
import { findDamage, readIndex, type TableBlock } from './tables/check-table.js';
import { checkTables } from './tables/check-tables.js';
import { FileDamage, type FileCheck } from './tables/file-check.js';
import { Manifest, tableName, type ListedTable } from './tables/manifest.js';
import { runCheck } from './tables/run-check.js';

interface TableCut {
  readonly table: ListedTable;
  /** Undefined if the whole table must go. */
  readonly blocks: readonly TableBlock[] | undefined;
  /** Undefined if only filters are damaged. */
  readonly lost: KeyBounds | undefined;
}

/**
 * Plans to empty the damaged parts of a closed LevelDB. Each file keeps its name and length, so the
 * MANIFEST stays valid. Returns undefined if that cannot repair it, or would lose most of it.
 * @throws KvError KV_STORE_FAILED
 */
export async function planCut(path: string): Promise<DamageCut | undefined> {
  const tables: string[] = [];
  for await (const { name, damage } of checkTables(path)) {
    if (damage === undefined) continue;
    if (!name.endsWith('.ldb')) return undefined;
    tables.push(name);
  }
  const cuts: TableCut[] = [];
  const listed = await attempt(path, () => listTables(path));
  for (const table of listed)
    if (tables.includes(tableName(table.number)))
      cuts.push(await attempt(path, () => cutOf(path, table)));
  const lost = cuts.flatMap((cut) => cut.lost ?? []);
  const covered = listed.filter((table) => lost.some((range) => covers(range, table)));
  if (bytesOf(covered) > bytesOf(listed) / 2) return undefined;
  return { tables, lost, apply: () => attempt(path, () => applyCuts(path, cuts)) };
}

async function listTables(path: string): Promise<readonly ListedTable[]> {
  const name = (await readFile(join(path, 'CURRENT'), 'utf8')).trim();
  const manifest = new Manifest();
  await onFile(join(path, name), (bytes) => manifest.readOn(bytes));
  return [...manifest.tables.values()];
}

async function cutOf(path: string, table: ListedTable): Promise<TableCut> {
  const blocks: TableBlock[] = [];
  try {
    const index = await onFile(join(path, tableName(table.number)), function* (bytes) {
      if (bytes !== table.bytes) throw new FileDamage('has the wrong length');
      yield* findDamage(bytes, (block) => {
        blocks.push(block);
      });
      return yield* readIndex(bytes);
    });
    return { table, blocks, lost: keysIn(table, index, blocks) };
  } catch (error) {
    const code = errorCode(error);
    if (!(error instanceof FileDamage) && code !== 'ENOENT' && code !== 'EIO') throw error;
    return { table, blocks: undefined, lost: { gte: table.firstKey, lt: keyAfter(table.lastKey) } };
  }
}

/** Returns one range for all of these blocks. The versions of a key may span two blocks. */
function keysIn(
  { firstKey, lastKey }: ListedTable,
  index: Uint8Array,
  blocks: readonly TableBlock[],
): KeyBounds | undefined {
  const offsets = new Set(blocks.map(({ offset }) => offset));
  const reader = new BlockReader();
  reader.reset(index, 0, index.length);
  let lost: KeyBounds | undefined;
  let before = firstKey;
  reader.first();
  while (reader.isValid) {
    // The index key of the last block can lie far beyond the table.
    const last = reader.compare(lastKey) > 0 ? lastKey : reader.key.slice(0, reader.keyEnd);
    if (offsets.has(reader.handle().offset))
      lost = { gte: lost?.gte ?? before, lt: keyAfter(last) };
    before = last;
    reader.next();
  }
  return lost;
}

async function applyCuts(path: string, cuts: readonly TableCut[]): Promise<void> {
  for (const { table, blocks } of cuts) {
    const file = join(path, tableName(table.number));
    await (blocks === undefined ? blankTable(file, table.bytes) : blankBlocks(file, blocks));
  }
  await syncDirectory(path);
}

async function onFile<T>(path: string, check: (bytes: number) => FileCheck<T>): Promise<T> {
  await using file = await open(path, 'r');
  return await runCheck(check((await file.stat()).size), file.fd);
}

async function attempt<T>(path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    const why = errorMessage(cause);
    const message = `The index in ${path} cannot be mended: ${why}. Delete that folder to rebuild all of it`;
    throw new KvError('KV_STORE_FAILED', message, { cause });
  }
}

function covers({ gte, lt }: KeyBounds, { firstKey, lastKey }: ListedTable): boolean {
  return compareBytes(gte, firstKey) <= 0 && compareBytes(lastKey, lt) < 0;
}

function bytesOf(tables: readonly ListedTable[]): number {
  return tables.reduce((sum, { bytes }) => sum + bytes, 0);
}

function keyAfter(key: Uint8Array): Uint8Array {
  return concatBytes(key, Uint8Array.of(0));
}
