import { join } from 'node:path';
import type { TableCheck } from '../../../../env/storage.js';
import { isHeadless } from '../headless.js';
import { checkFile, refuseFile } from './check-file.js';
import { checkTable } from './check-table.js';
import { FileDamage, PART_BYTES, type FileCheck } from './file-check.js';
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
