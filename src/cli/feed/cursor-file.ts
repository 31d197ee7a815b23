import { readFile } from 'node:fs/promises';
import { badUsage, KvError } from '../../core/errors.js';
import { decodeFeedCursor } from '../../core/feed/feed-cursor.js';
import { unlessMissing } from '../../host/file-errors.js';
import { writeAtomically } from '../data/atomic-file.js';
import { fileError } from '../data/file-errors.js';

/** A save syncs the file, so a busy feed saves only this often. */
const SAVE_EVERY_MS = 200;

/** Keeps a feed's cursor between runs. A mirror names its target in a second line. */
export class CursorFile {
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

  /** Returns undefined if the file does not exist yet, or is empty. @throws KvError */
  async load(): Promise<string | undefined> {
    const path = this.#path;
    if (path === undefined) return undefined;
    const text = await unlessMissing(readFile(path, 'utf8')).catch((cause: unknown) => {
      throw fileError(`read ${path}`, cause);
    });
    const [cursor = '', target = ''] = (text ?? '').trim().split(/\r?\n/);
    if (cursor === '') return undefined;
    try {
      decodeFeedCursor(cursor);
    } catch (cause) {
      throw badUsage(`${path} does not hold the cursor of a change feed: name another file`, {
        cause,
      });
    }
    if (target === this.#target) return cursor;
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
    const text = `${[cursor, this.#target].join('\n').trim()}\n`;
    return (this.#saving = this.#saving.then(() => writeAtomically(path, (write) => write(text))));
  }

  /** Adds the way out of a gap to its error. */
  explain(error: unknown): unknown {
    if (!(error instanceof KvError) || error.code !== 'KV_CHANGES_GAP' || this.#path === undefined)
      return error;
    const copy = this.#target === '' ? 'the copy' : 'the target namespace';
    const message = `${error.message}, but first empty ${copy} and delete ${this.#path}`;
    return new KvError(error.code, message, { cause: error });
  }
}
