import { KvError } from '../../core/errors.js';
import { canonicalJson } from '../../core/metadata/canonical-json.js';
import { flag, JsonReader, oneOf, optional, text } from '../../core/metadata/json-reader.js';
import type { Disk } from '../../env/storage.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { parseSmallFile } from '../identity/identity-file.js';

const FILE = 'restore.json';
const STAGES = ['copying', 'copied', 'empty'] as const;

/** Says that a data directory was filled by `--restore`. It is written before any data. */
export interface RestoreNote {
  readonly backup: string;
  /** Only a proposal until the directory has its identity. */
  readonly clusterId: string;
  readonly name: string;
  /** `empty` means that the node has no usable part. */
  readonly stage: (typeof STAGES)[number];
  /** From then on, the directory may hold data that the backup lacks. */
  readonly hasStarted: boolean;
  /** The node had already run in this restore, from a directory that is lost. */
  readonly isRepeated?: boolean | undefined;
}

/** @throws KvError KV_DATA_DIR_UNUSABLE */
export async function readRestoreNote(disk: Disk): Promise<RestoreNote | undefined> {
  const bytes = await disk.readFile(FILE);
  const fields = {
    backup: text,
    clusterId: text,
    name: text,
    stage: oneOf(STAGES),
    hasStarted: flag,
    isRepeated: optional(flag),
  };
  return bytes && parseSmallFile(FILE, () => JsonReader.parse(bytes, 'it').pick(fields));
}

export async function writeRestoreNote(disk: Disk, note: RestoreNote): Promise<void> {
  await disk.replaceFile(FILE, utf8Encode(`${canonicalJson(note)}\n`));
}

/**
 * Records that a node starts from a restored directory, and returns the note if it is one.
 * @throws KvError KV_CONFIG_INVALID if the restore is unfinished
 */
export async function startRestored(
  disk: Disk,
  hasIdentity: boolean,
): Promise<RestoreNote | undefined> {
  const note = await readRestoreNote(disk);
  if (note?.hasStarted !== false) return note;
  if (!hasIdentity) throw unfinishedDirectory(note);
  await writeRestoreNote(disk, { ...note, hasStarted: true });
  return note;
}

export function unfinishedDirectory({ backup, name }: RestoreNote): KvError {
  return new KvError(
    'KV_CONFIG_INVALID',
    `the data directory holds an unfinished restore of ${name} from backup ${backup}: repeat its --restore and other options, or empty the directory`,
  );
}
