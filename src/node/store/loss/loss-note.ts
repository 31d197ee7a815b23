import type { Disk } from '../../../env/storage.js';
import { utf8Decode, utf8Encode } from '../../../stdx/bytes.js';

/** How far it is to accept a loss, and how many were accepted, this one included. */
interface LossNote {
  readonly state: 'none' | 'begun' | 'done';
  readonly count: number;
}

/** Beside the shards, for what it says must outlive them. */
const LOSS_FILE = 'loss';
/** For a file without a count, as it was written at first: more often than this nobody has accepted a loss. */
const UNCOUNTED = 16;

/** What the directory says of accepted losses. */
export async function readLoss(disk: Pick<Disk, 'readFile'>): Promise<LossNote> {
  const file = await disk.readFile(LOSS_FILE);
  if (file === undefined) return { state: 'none', count: 0 };
  const [, state, count] = /^(begun|done)(?: (\d+))?\n$/.exec(utf8Decode(file)) ?? [];
  return {
    state: state === 'begun' ? 'begun' : 'done',
    count: count === undefined ? UNCOUNTED : Number(count),
  };
}

/** Durable when it resolves. */
export async function noteLoss(
  disk: Pick<Disk, 'replaceFile'>,
  { state, count }: LossNote,
): Promise<void> {
  await disk.replaceFile(LOSS_FILE, utf8Encode(`${state} ${count}\n`));
}
