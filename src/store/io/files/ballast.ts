import { randomBytes } from 'node:crypto';
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { NodeEnv } from '../../../env/env.js';
import { pause } from '../../../env/pause.js';
import type { Disk } from '../../../env/storage.js';

const MIB = 1024 * 1024;
const BALLAST_BYTES = 64 * MIB;
/** The ballast takes at most this share of the room for writes. */
const ROOM_SHARE = 1 / 64;
/** The file is written late and in small steps, so that it delays neither startup nor log syncs. */
const DELAY_MS = 60_000;
const STEP = { bytes: 256 * 1024, pauseMs: 100 };

type BallastEnv = Pick<NodeEnv, 'clock' | 'log'> & { readonly disk: Pick<Disk, 'freeBytes'> };

/**
 * A file that reserves disk space. If another program fills the disk, deleting it lets the node
 * start and collect garbage.
 */
export class Ballast {
  readonly #env: BallastEnv;
  readonly #path: string;
  readonly #reserveBytes: number;

  constructor(
    env: BallastEnv,
    { dataDir, diskReserveBytes }: { readonly dataDir: string; readonly diskReserveBytes: number },
  ) {
    this.#reserveBytes = diskReserveBytes;
    this.#env = env;
    this.#path = join(dataDir, 'ballast');
  }

  /** Deletes the file if the disk is full. Call it at startup, before the first write. */
  async releaseIfFull(): Promise<void> {
    const { disk, log } = this.#env;
    if (((await disk.freeBytes()) ?? Infinity) >= BALLAST_BYTES) return;
    await rm(this.#path, { force: true }).catch((error: unknown) => {
      log.warn('the disk is full, and the ballast file could not be deleted', { error });
    });
  }

  /** Extends the file to its full size. Write failures are logged, not thrown. */
  async fill(signal: AbortSignal): Promise<void> {
    const { clock, disk, log } = this.#env;
    await pause(clock, DELAY_MS, signal);
    if (signal.aborted) return;
    const roomBytes = ((await disk.freeBytes()) ?? 0) - this.#reserveBytes;
    const bytes = Math.min(BALLAST_BYTES, roomBytes * ROOM_SHARE);
    if (bytes < MIB) return;
    await this.#write(bytes, signal).catch((error: unknown) => {
      log.warn('the ballast file could not be written', { error });
    });
  }

  async #write(bytes: number, signal: AbortSignal): Promise<void> {
    const file = await open(this.#path, 'a');
    try {
      const { size } = await file.stat();
      for (let at = size; at < bytes && !signal.aborted; at += STEP.bytes) {
        // Use random bytes, because zeros take no space on a compressing file system.
        await file.appendFile(randomBytes(STEP.bytes));
        await file.datasync();
        await pause(this.#env.clock, STEP.pauseMs, signal);
      }
    } finally {
      await file.close();
    }
  }
}
