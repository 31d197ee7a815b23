import { readFile } from 'node:fs/promises';
import { badUsage, KvError } from '../../core/errors.js';
import { decodeFeedCursor } from '../../core/feed/feed-cursor.js';
import { unlessMissing } from '../../host/file-errors.js';
import { writeAtomically } from '../data/atomic-file.js';
import { fileError } from '../data/file-errors.js';

/** A save syncs the file, so a busy feed saves only this often. */
const SAVE_EVERY_MS = 200;
const UNVERIFIED = 'unverified';

/** Keeps a feed's cursor between runs. A mirror names its target in a second line. */
export class CursorFile {
  /** The target had keys before the first copy, and has not compared equal since. A third line says so. */
  isUnverified = false;
  readonly #path: string | undefined;
  readonly #target: string;
  #unsaved: string | undefined;
  #savedMs = -Infinity;
  #saving = Promise.resolve();

  /** Without a path, it keeps nothing. */
  constructor(path: string | undefined, target = '') {
    this.#path = path;
    this.#target = target;
  }

  /**
   * Returns undefined if the file does not exist yet, or is empty. `accepts` decides on the file of
   * a mirror into another target. @throws KvError
   */
  async load(accepts?: (target: string) => Promise<boolean>): Promise<string | undefined> {
    const path = this.#path;
    if (path === undefined) return undefined;
    const text = await unlessMissing(readFile(path, 'utf8')).catch((cause: unknown) => {
      throw fileError(`read ${path}`, cause);
    });
    const [cursor = '', target = '', state] = (text ?? '').trim().split(/\r?\n/);
    if (cursor === '') return undefined;
    try {
      decodeFeedCursor(cursor);
    } catch (cause) {
      throw badUsage(`${path} does not hold the cursor of a change feed: name another file`, {
        cause,
      });
    }
    this.isUnverified = state === UNVERIFIED;
    if (target === this.#target || (await accepts?.(target)) === true) return cursor;
    const mirror = this.#target === '' ? 'a mirror' : 'a mirror into another namespace or cluster';
    const owner = target === '' ? 'a feed that was only printed' : mirror;
    throw badUsage(`${path} belongs to ${owner}: name another file`);
  }

  /** Call it once all changes before the cursor are handled. @throws KvError */
  async advance(cursor: string): Promise<void> {
    this.#unsaved = cursor;
    if (performance.now() - this.#savedMs >= SAVE_EVERY_MS) await this.save();
  }

  /** Writes the latest cursor, after any save in progress. @throws KvError */
  save(): Promise<void> {
    const [path, cursor] = [this.#path, this.#unsaved];
    if (path === undefined || cursor === undefined) return this.#saving;
    this.#unsaved = undefined;
    this.#savedMs = performance.now();
    const text = `${[cursor, this.#target, this.isUnverified ? UNVERIFIED : ''].join('\n').trim()}\n`;
    return (this.#saving = this.#saving.then(() => writeAtomically(path, (write) => write(text))));
  }

  /** Adds the way out of a gap to its error. */
  explain(error: unknown): unknown {
    if (!(error instanceof KvError) || error.code !== 'KV_CHANGES_GAP' || this.#path === undefined)
      return error;
    // The node's last clause is advice for a consumer without a target.
    const message =
      this.#target === ''
        ? `${error.message}, but first empty the copy and delete ${this.#path}`
        : `${error.message.replace(/; [^;]*$/, '')}; unless the source has lost data, repeat the command with --mend, which also deletes the keys that the source lacks`;
    return new KvError(error.code, message, { cause: error });
  }
}
