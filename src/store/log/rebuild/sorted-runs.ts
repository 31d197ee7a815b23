import { KvError } from '../../../core/errors.js';
import type { LogFolder } from '../../../env/storage.js';
import { StoreDamage } from '../../../env/store-damage.js';
import { concatBytes } from '../../../stdx/bytes.js';
import { ItemFormat } from '../../../stdx/sort/item-format.js';
import { blockHeader, RunReader } from '../../../stdx/sort/run-file.js';
import { runFileName } from '../segment.js';

/** A put holds an index entry or a raw value, and a carried removal holds its origin. */
export const CHANGE = { put: 0, remove: 1, carried: 2 } as const;
/** The changes to one key stay in log order. */
export const CHANGE_FORMAT = new ItemFormat({ hasKind: true, sortsValues: false });

/** Blocks for each synced write. */
const BLOCKS_AT_ONCE = 16;
const NOTHING = new Uint8Array(0);

/** A temporary file of sorted changes. */
export interface RunFile {
  readonly bytes: number;
  /** The first block that may hold changes that are not in the index. */
  readonly position: number;
}

/** A run file is missing or damaged. The log is not affected. */
export class RunDamage extends KvError {
  constructor(name: string) {
    super(
      'KV_STORE_FAILED',
      `The temporary file ${name} of the index rebuild is damaged. No data is lost: check the disk, then start the node again`,
    );
  }
}

/** Writes a run, and resolves when it is durable. */
export async function writeRunFile(
  files: LogFolder,
  number: number,
  blocks: Iterable<Uint8Array>,
): Promise<RunFile> {
  const name = runFileName(number);
  await files.create(name, NOTHING);
  const parts: Uint8Array[] = [];
  let bytes = 0;
  const write = async (): Promise<void> => {
    const content = concatBytes(...parts.splice(0));
    await files.write(name, bytes, content);
    bytes += content.length;
  };
  for (const block of blocks) {
    if (parts.length >= 2 * BLOCKS_AT_ONCE) await write();
    parts.push(blockHeader(block), block);
  }
  await write();
  return { bytes, position: 0 };
}

/** Returns a reader for the rest of a run, which throws `RunDamage`. */
export function readRunFile(files: LogFolder, number: number, run: RunFile): RunReader {
  const name = runFileName(number);
  const damaged = (): RunDamage => new RunDamage(name);
  const read = async (position: number, length: number): Promise<Uint8Array> => {
    try {
      return await files.read(name, position, length);
    } catch (error) {
      throw error instanceof StoreDamage ? damaged() : error;
    }
  };
  return new RunReader({ from: run.position, to: run.bytes, read, damaged });
}
