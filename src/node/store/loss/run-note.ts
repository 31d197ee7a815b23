import type { Disk } from '../../../env/storage.js';
import { utf8Decode, utf8Encode } from '../../../stdx/bytes.js';

/** The state of the index table check, persisted across restarts. */
export interface RunNote {
  readonly state: 'checked' | 'damaged';
  /**
   * The damage found, or the table after which the next check resumes. Empty means the first table.
   */
  readonly detail: string;
}

/** Stored outside the shard, because a damaged shard must not be opened. */
const RUN_FILE = 'run';

/** With a missing or garbled note, the check starts at the first table. */
export async function readRun(disk: Pick<Disk, 'readFile'>): Promise<RunNote> {
  const file = await disk.readFile(RUN_FILE);
  const text = file === undefined ? '' : utf8Decode(file);
  const [, state, detail = ''] = /^(checked|damaged) ?(.*)\n$/s.exec(text) ?? [];
  return { state: state === 'damaged' ? state : 'checked', detail };
}

/** Resolves when the note is durable. */
export async function noteRun(
  disk: Pick<Disk, 'replaceFile'>,
  { state, detail }: RunNote,
): Promise<void> {
  await disk.replaceFile(RUN_FILE, utf8Encode(`${state} ${detail}`.trimEnd() + '\n'));
}
