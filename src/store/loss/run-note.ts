import type { Disk, KeyBounds } from '../../env/storage.js';
import type { DamagedFile } from '../../env/store-damage.js';
import { fromHex, utf8Decode, utf8Encode } from '../../stdx/bytes.js';

/** The state of the index table check, persisted across restarts. */
export interface RunNote {
  readonly state: 'checked' | 'damaged';
  /**
   * The damage found, or the table after which the next check resumes. Empty means the first table.
   */
  readonly detail: string;
  /** The keys that were cut out of the damaged tables, and that are being rebuilt. */
  readonly lost?: readonly KeyBounds[] | undefined;
}

/** Makes the next check start at the first table. */
export const NOT_CHECKED: RunNote = { state: 'checked', detail: '' };

/** Stored outside the shard, because a damaged shard must not be opened. */
const RUN_FILE = 'run';

/** With a missing or garbled note, the check starts at the first table. */
export async function readRun(disk: Pick<Disk, 'readFile'>): Promise<RunNote> {
  const file = await disk.readFile(RUN_FILE);
  const text = file === undefined ? '' : utf8Decode(file);
  const [, state, detail = ''] = /^(checked|damaged) ?(.*)\n$/s.exec(text) ?? [];
  if (state !== 'damaged') return { state: 'checked', detail };
  const [, damage, ranges] = /^(.*)\nlost((?: [\da-f]*-[\da-f]+)*)$/s.exec(detail) ?? [];
  if (damage === undefined || ranges === undefined) return { state, detail };
  const lost: KeyBounds[] = [];
  for (const range of ranges.split(' ').slice(1)) {
    const [gte, lt] = range.split('-').map(fromHex);
    // Without the ranges, the whole index is rebuilt.
    if (gte === undefined || lt === undefined) return { state, detail: 'The file run is damaged' };
    lost.push({ gte, lt });
  }
  return { state, detail: damage, lost };
}

/** The file that a stored note names. Every release writes this wording, so it is part of the format. */
export function notedFile(detail: string): DamagedFile | undefined {
  const [, folder, name] = /The file ([^/ ]+)\/(\S+) /.exec(detail) ?? [];
  return folder === undefined || name === undefined ? undefined : { folder, name };
}

/** Resolves when the note is durable. */
export async function noteRun(
  disk: Pick<Disk, 'replaceFile'>,
  { state, detail, lost }: RunNote,
): Promise<void> {
  const ranges = lost?.map(({ gte, lt }) => ` ${gte.toHex()}-${lt.toHex()}`).join('');
  const line = `${state} ${detail}`.trimEnd();
  const text = ranges === undefined ? line : `${line}\nlost${ranges}`;
  await disk.replaceFile(RUN_FILE, utf8Encode(`${text}\n`));
}

/** Notes damage, unless earlier damage is noted, whose lost keys must not be forgotten. */
export async function noteFirstDamage(
  disk: Pick<Disk, 'readFile' | 'replaceFile'>,
  detail: string,
): Promise<void> {
  if ((await readRun(disk)).state !== 'damaged') await noteRun(disk, { state: 'damaged', detail });
}
