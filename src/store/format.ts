import { KvError } from '../core/errors.js';
import { wayBackNotice } from '../core/releases.js';
import type { Disk } from '../env/storage.js';
import { utf8Decode, utf8Encode } from '../stdx/bytes.js';

/** The folder of the first shard in a data directory. */
export const SHARD_FOLDER = 'shard-0';
/** The folder of the first shard's record log. */
export const LOG_FOLDER = 'log-0';

/** The file that names the format of a data directory. */
export const FORMAT_FILE = 'FORMAT';
/** The usual format, described in docs/internals/storage-format.md. */
export const DATA_FORMAT_NUMBER = 2;
const DATA_FORMAT = `kv-data ${DATA_FORMAT_NUMBER}\n`;
/** The format from the moment that a namespace asks for compression. */
export const COMPRESSED_FORMAT_NUMBER = 3;
const COMPRESSED_FORMAT = `kv-data ${COMPRESSED_FORMAT_NUMBER}\n`;
/**
 * The format without a record log. A new directory starts in it and is upgraded when its store is
 * opened.
 */
const FIRST_FORMAT = 'kv-data 1\n';

/**
 * Claims a new data directory, or rejects one in an unknown format. Call it before reading anything
 * else. Returns which way back ends when an existing directory is converted, if any.
 * @throws KvError KV_FORMAT_UNKNOWN
 */
export async function checkFormat(
  disk: Pick<Disk, 'readFile' | 'replaceFile'>,
): Promise<string | undefined> {
  const found = await disk.readFile(FORMAT_FILE);
  if (found === undefined) {
    await disk.replaceFile(FORMAT_FILE, utf8Encode(FIRST_FORMAT));
    return undefined;
  }
  const text = utf8Decode(found);
  if ([FIRST_FORMAT, DATA_FORMAT, COMPRESSED_FORMAT].includes(text))
    return wayBackNotice('data', Number(text.split(' ')[1]), DATA_FORMAT_NUMBER);
  throw new KvError(
    'KV_FORMAT_UNKNOWN',
    `the data directory has format ${JSON.stringify(text.slice(0, 40).trim())}, ` +
      `but this version of kv supports up to ${JSON.stringify(COMPRESSED_FORMAT.trim())}; ` +
      'use the version that wrote it, or a newer one',
  );
}

/** Whether the directory's store keeps its values in a record log. */
export async function hasRecordLog(disk: Pick<Disk, 'readFile'>): Promise<boolean> {
  const found = await disk.readFile(FORMAT_FILE);
  return found !== undefined && [DATA_FORMAT, COMPRESSED_FORMAT].includes(utf8Decode(found));
}

/**
 * Marks the store as having a record log. Releases without record log support then reject the
 * directory.
 */
export async function noteRecordLog(disk: Pick<Disk, 'replaceFile'>): Promise<void> {
  await disk.replaceFile(FORMAT_FILE, utf8Encode(DATA_FORMAT));
}

/** Makes releases that would misread a compressed value reject the directory. */
export async function noteCompression(disk: Pick<Disk, 'replaceFile'>): Promise<void> {
  await disk.replaceFile(FORMAT_FILE, utf8Encode(COMPRESSED_FORMAT));
}
