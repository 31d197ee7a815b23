import { readFile } from 'node:fs/promises';
import { CALLER_ADVICE } from '../../core/caller-advice.js';
import { badUsage, KvError } from '../../core/errors.js';
import { decodeFeedCursor } from '../../core/feed/feed-cursor.js';
import type { Stamp } from '../../core/version/version.js';
import { unlessMissing } from '../../host/file-errors.js';
import { writeAtomically } from '../data/atomic-file.js';
import { fileError } from '../data/file-errors.js';

/** A save syncs the file, so a busy feed saves only this often. */
const SAVE_EVERY_MS = 200;
const UNVERIFIED = 'unverified';

/** What to do about a gap, and the commands that the text refers to. */
export interface Advice {
  readonly text: string;
  readonly hints: readonly string[];
}

/** Keeps a feed's cursor between runs. A mirror names its target in a second line. */
export class CursorFile {
  /** The target had keys before the first copy, and has not compared equal since. A third line says so. */
  isUnverified = false;
  /** The version of the target's mark for this cursor, in a fourth line. */
  receipt: Stamp | undefined;
  readonly #path: string | undefined;
  readonly #target: string;
  readonly #beforeSave: (() => void) | undefined;
  #unsaved: string | undefined;
  #savedMs = -Infinity;
  #saving = Promise.resolve();

  /** Without a path, it keeps nothing. */
  constructor(path: string | undefined, target = '', beforeSave?: () => void) {
    this.#beforeSave = beforeSave;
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
    const [cursor = '', target = '', state, receipt = ''] = (text ?? '').trim().split(/\r?\n/);
    if (cursor === '') return undefined;
    try {
      decodeFeedCursor(cursor);
    } catch (cause) {
      throw badUsage(`${path} does not hold the cursor of a change feed: name another file`, {
        cause,
      });
    }
    this.isUnverified = state === UNVERIFIED;
    const [, ms, logical] = /^(\d+)\.(\d+)$/.exec(receipt) ?? [];
    if (ms !== undefined) this.receipt = { ms: Number(ms), logical: Number(logical) };
    if (target === this.#target || (await accepts?.(target)) === true) return cursor;
    const mirror = this.#target === '' ? 'a mirror' : 'a mirror into another namespace or cluster';
    const owner = target === '' ? 'a feed that was only printed' : mirror;
    const check = target === '' || this.#target === '' ? '' : 'check --to and --to-namespace, or ';
    throw badUsage(`${path} belongs to ${owner}: ${check}name another file`);
  }

  /** Call it once all changes before the cursor are handled. @throws KvError */
  async advance(cursor: string): Promise<void> {
    this.#unsaved = cursor;
    if (performance.now() - this.#savedMs >= SAVE_EVERY_MS) await this.save();
  }

  /** Writes the latest cursor, after any save in progress. @throws KvError */
  save(): Promise<void> {
    const path = this.#path;
    const cursor = this.#unsaved;
    if (path === undefined || cursor === undefined) return this.#saving;
    this.#unsaved = undefined;
    this.#beforeSave?.();
    this.#savedMs = performance.now();
    const receipt = this.receipt && `${this.receipt.ms}.${this.receipt.logical}`;
    const text = `${[cursor, this.#target, this.isUnverified ? UNVERIFIED : '', receipt].join('\n').trim()}\n`;
    return (this.#saving = this.#saving.then(() => writeAtomically(path, (write) => write(text))));
  }

  /** Puts this consumer's way out of a gap in the place of the node's general advice. */
  explain(error: unknown, advice?: Advice): unknown {
    if (!(error instanceof KvError) || error.code !== 'KV_CHANGES_GAP' || this.#path === undefined)
      return error;
    const general = CALLER_ADVICE.takeSnapshot.command;
    const own =
      advice?.text ??
      `${general}: move ${this.#path} aside, and fill a new copy, because the old one may hold data that the cluster has lost`;
    const message = error.message.replace(general, () => own);
    return new KvError(error.code, message, { hints: advice?.hints ?? [], cause: error });
  }
}
