import { KvError } from '../../core/errors.js';
import { canonicalJson } from '../../core/metadata/canonical-json.js';
import { count, JsonReader, text } from '../../core/metadata/json-reader.js';
import { checkId } from '../../core/metadata/member-rules.js';
import type { Random } from '../../env/random.js';
import type { Disk } from '../../env/storage.js';
import { utf8Encode } from '../../stdx/bytes.js';
import { IDENTITY_FILE, parseSmallFile, readIdentity } from './identity-file.js';

/** Identifies one start of a node: the boot count, including this start, and a unique nonce. */
export interface Boot {
  readonly boot: number;
  /** 16 random hex digits. */
  readonly nonce: string;
}

/** Name of the file in the data directory. */
export const BOOT_FILE = 'boot';

/**
 * Durably increments the boot counter, so no two starts from one directory share a number.
 * @param leap chooses a higher number than the next one
 * @throws KvError KV_DATA_DIR_UNUSABLE if the file is corrupt or missing, KV_STORE_FAILED
 */
export async function countBoot(
  disk: Disk,
  random: Random,
  leap?: (last: number) => Promise<number>,
): Promise<Boot> {
  const bytes = await disk.readFile(BOOT_FILE);
  // The counter is written before the identity, so only damage can leave an identity without one.
  if (bytes === undefined && (await readIdentity(disk)) !== undefined)
    throw new KvError(
      'KV_DATA_DIR_UNUSABLE',
      `the data directory has ${IDENTITY_FILE} but no ${BOOT_FILE}: restore the file, or replace the node`,
    );
  const last = bytes === undefined ? 0 : parseSmallFile(BOOT_FILE, () => parse(bytes)).boot;
  const next = { boot: (await leap?.(last)) ?? last + 1, nonce: random.bytes(8).toHex() };
  await disk.replaceFile(BOOT_FILE, utf8Encode(`${canonicalJson(next)}\n`));
  return next;
}

function parse(bytes: Uint8Array): Boot {
  const boot = JsonReader.parse(bytes, 'it').object({ boot: count, nonce: text });
  checkId('nonce', boot.nonce);
  if (boot.boot < 1) throw new KvError('KV_FORMAT_UNKNOWN', 'the boot count is zero');
  return boot;
}
