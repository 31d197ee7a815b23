import { appendFile, mkdir, readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ERRORS } from '../../core/errors.js';
import { unlessMissing } from '../../host/file-errors.js';
import { writeAtomically } from '../data/atomic-file.js';
import { fileError } from '../data/file-errors.js';
import { document } from '../output/lines.js';

const LINES = 1_000;
const PRIVATE = /^\s|^$|passw|secret|:\/\/[^\s/]*@|--user[=\s]+\S*:/i;
/** Mistakes that may hold a password: a word on its own, or another tool's way to log in. */
const PRIVATE_MISTAKE = /^\S+$|\b(?:user|auth|acl|login|hello)\b| -[ap]\b/i;
/** A line end would turn the rest of a value into a command, and the others act on the terminal. */
const ACTIVE = /(?!\t)[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/u;

/** The shell's history. Mistyped lines can be recalled, but never reach the file. */
export class History {
  /** Oldest first. */
  readonly lines: string[] = [];
  readonly #warn: (message: string) => Promise<void>;
  #path: (() => string) | undefined;

  constructor(path: () => string, warn: (message: string) => Promise<void>) {
    this.#path = path;
    this.#warn = warn;
  }

  async load(): Promise<void> {
    await this.#withFile(async (path) => {
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      const saved = (await unlessMissing(readFile(path, 'utf8')))?.match(/[^\r\n]+/g) ?? [];
      this.lines.push(...saved.slice(-LINES));
      if (saved.length > LINES) await writeAtomically(path, (write) => write(document(this.lines)));
    });
  }

  /** Appends, so that several shells can share the file. */
  async add(line: string, exit: number): Promise<void> {
    const isMistake = exit === ERRORS.KV_USAGE.exit;
    const isPrivate = PRIVATE.test(line) || (isMistake && PRIVATE_MISTAKE.test(line));
    if (isPrivate || ACTIVE.test(line) || line === this.lines.at(-1)) return;
    if (this.lines.push(line) > LINES) this.lines.shift();
    if (!isMistake) await this.#withFile((path) => appendFile(path, `${line}\n`, { mode: 0o600 }));
  }

  async #withFile(use: (path: string) => Promise<void>): Promise<void> {
    try {
      if (this.#path !== undefined) await use(this.#path());
    } catch (cause) {
      this.#path = undefined;
      await this.#warn(fileError('save the history', cause, 'check XDG_STATE_HOME').message);
    }
  }
}
