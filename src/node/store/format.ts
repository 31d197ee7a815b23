import { KvError } from '../../core/errors.js';
import type { Disk } from '../../env/storage.js';
import { utf8Decode, utf8Encode } from '../../stdx/bytes.js';

/** The file that names the format of everything else in a data directory. */
export const FORMAT_FILE = 'FORMAT';
/** The format that this code keeps a directory in; docs/storage-format.md describes it. */
const DATA_FORMAT = 'kv-data 2\n';
/** The first one, without a record log: a new directory begins with it, and becomes the other when its store is opened. */
const FIRST_FORMAT = 'kv-data 1\n';

/**
 * Claims a new data directory, and refuses one of a format that is not known; nothing else may be read before this.
 * @throws KvError KV_FORMAT_UNKNOWN
 */
export async function checkFormat(disk: Pick<Disk, 'readFile' | 'replaceFile'>): Promise<void> {
  const found = await disk.readFile(FORMAT_FILE);
  if (found === undefined) {
    await disk.replaceFile(FORMAT_FILE, utf8Encode(FIRST_FORMAT));
    return;
  }
  const text = utf8Decode(found);
  if (text === DATA_FORMAT || text === FIRST_FORMAT) return;
  throw new KvError(
    'KV_FORMAT_UNKNOWN',
    `The data directory has the format ${JSON.stringify(text.slice(0, 40).trim())}; ` +
      `this version of kv knows ${JSON.stringify(DATA_FORMAT.trim())}. ` +
      'Use the version that wrote it, or a newer one.',
  );
}

/** Whether the store of a directory keeps its values in a record log. */
export async function hasRecordLog(disk: Pick<Disk, 'readFile'>): Promise<boolean> {
  const found = await disk.readFile(FORMAT_FILE);
  return found !== undefined && utf8Decode(found) === DATA_FORMAT;
}

/** From now on the store has a record log, and releases that do not know it refuse the directory. */
export async function noteRecordLog(disk: Pick<Disk, 'replaceFile'>): Promise<void> {
  await disk.replaceFile(FORMAT_FILE, utf8Encode(DATA_FORMAT));
}
