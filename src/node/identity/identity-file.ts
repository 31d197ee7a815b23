import { KvError } from '../../core/errors.js';
import { canonicalJson } from '../../core/metadata/canonical-json.js';
import { JsonReader, text } from '../../core/metadata/json-reader.js';
import { checkId, checkName } from '../../core/metadata/member-rules.js';
import type { Disk } from '../../env/storage.js';
import { utf8Encode } from '../../stdx/bytes.js';

/** The node and cluster that a data directory belongs to. Immutable once written. */
export interface Identity {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly name: string;
}

/** Name of the file in the data directory. */
export const IDENTITY_FILE = 'identity.json';

/**
 * Reads the directory's identity, or returns undefined if it has none.
 * @throws KvError KV_DATA_DIR_UNUSABLE if the file is corrupt
 */
export async function readIdentity(disk: Disk): Promise<Identity | undefined> {
  const bytes = await disk.readFile(IDENTITY_FILE);
  return bytes === undefined ? undefined : parseSmallFile(IDENTITY_FILE, () => parse(bytes));
}

/**
 * Durably assigns the directory to a node.
 * @throws KvError KV_DATA_DIR_UNUSABLE, KV_STORE_FAILED
 */
export async function writeIdentity(disk: Disk, identity: Identity): Promise<void> {
  await disk.replaceFile(IDENTITY_FILE, utf8Encode(`${canonicalJson(identity)}\n`));
}

/** Runs a parser, and adds the file name and a remedy to any parse error. */
export function parseSmallFile<T>(file: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof KvError)) throw error;
    throw new KvError(
      'KV_DATA_DIR_UNUSABLE',
      `${file} in the data directory is damaged (${error.message}): restore the file, or replace the node`,
      { cause: error },
    );
  }
}

function parse(bytes: Uint8Array): Identity {
  const identity = JsonReader.parse(bytes, 'it').object({
    clusterId: text,
    nodeId: text,
    name: text,
  });
  checkId('cluster id', identity.clusterId);
  checkId('node id', identity.nodeId);
  checkName('node name', identity.name);
  return identity;
}
