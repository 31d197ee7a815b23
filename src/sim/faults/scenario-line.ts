import { badUsage, type KvError } from '../../core/errors.js';
import { parseDuration } from '../../stdx/duration.js';

/** Sanity limit: a longer duration would still be exact, but is certainly a mistake. */
const LONGEST_MS = 36_500 * 86_400_000;

/**
 * A cursor over the words of one line of a scenario file. An invalid word causes a KV_USAGE error
 * with the line number, the word and the expected input.
 */
export class ScenarioLine {
  readonly number: number;
  readonly #words: string[];
  #next = 0;

  constructor(number: number, text: string) {
    this.number = number;
    this.#words = wordsOf(text);
  }

  /** Returns the next word without consuming it, or undefined at the end. */
  peek(): string | undefined {
    return this.#words[this.#next];
  }

  /** Consumes the next word, or throws at the end of the line. */
  take(expected: string): string {
    const word = this.peek();
    if (word === undefined) throw this.#wrong('the line ends', expected);
    this.#next += 1;
    return word;
  }

  /** Consumes the next word if it matches. */
  accept(word: string): boolean {
    if (this.peek() !== word) return false;
    this.#next += 1;
    return true;
  }

  /** Consumes the next word, which must match. */
  expect(word: string): void {
    if (!this.accept(word)) throw this.wrongNext(word);
  }

  /** Removes a phrase from anywhere in the rest of the line. Returns whether it was found. */
  cut(words: readonly string[]): boolean {
    const rest = this.#words.slice(this.#next);
    const at = rest.findIndex((_word, i) => words.every((word, j) => rest[i + j] === word));
    if (at < 0) return false;
    this.#words.splice(this.#next + at, words.length);
    return true;
  }

  /** Throws if any words remain. */
  end(): void {
    if (this.peek() !== undefined) throw this.wrongNext('the end of the line');
  }

  /** Parses a duration such as 30s into ms. */
  duration(): number {
    const expected = 'a duration such as 30s, 2m or 400ms';
    return this.durationOf(this.take(expected), expected);
  }

  /** Parses an already consumed word, or part of one, as a duration in ms. */
  durationOf(word: string, expected: string): number {
    const ms = parseDuration(word);
    if (ms === undefined) throw this.wrong(word, expected);
    if (ms > LONGEST_MS) throw this.wrong(word, 'at most 36500d');
    return ms;
  }

  /** Parses `for 30s` into ms. */
  lasting(): number {
    this.expect('for');
    return this.duration();
  }

  /** The error for a consumed word. */
  wrong(word: string, expected: string): KvError {
    return this.#wrong(`${JSON.stringify(word)} is not valid`, expected);
  }

  /** The error for the whole line. */
  refusal(what: string): KvError {
    return badUsage(`line ${this.number}: ${what}`);
  }

  /** The error for an invalid or missing next word. */
  wrongNext(expected: string): KvError {
    const word = this.peek();
    return word === undefined
      ? this.#wrong('the line ends', expected)
      : this.#wrong(`${JSON.stringify(word)} is not valid`, expected);
  }

  #wrong(what: string, expected: string): KvError {
    return this.refusal(`${what}: expected ${expected}`);
  }
}

/** A list or link is one word, even with spaces inside. `|` is always a separate word. */
function wordsOf(text: string): string[] {
  return text
    .replace(/(^|\s)#.*$/, '')
    .replaceAll('|', ' | ')
    .replaceAll(/\s*(,|->)\s*/g, '$1')
    .split(/\s+/)
    .filter((word) => word !== '');
}
