import { editDistance, quoted } from '../../stdx/nearest.js';
import { RowError } from './file-errors.js';
import type { Input } from './input.js';
import { RECORD_FIELDS } from './records.js';

export const CONDITIONS = ['ifAbsent', 'ifVersion', 'ifValue'];

const WARNINGS_MAX = 10;
const CACHED_NAMES_MAX = 1024;
/** Patterns for a name in lower case and without punctuation. */
const SYNONYMS = [
  [/^keyenc/, 'encoding'],
  [/^val(?:ue)?enc/, 'valueEncoding'],
  [
    /^expir(?:e[sd]?|y|ation)(?:at|on|in|after|date|time(?:stamp)?|ts)?(?:ms|s|secs?|seconds|utc)?$/,
    'expiresAt',
  ],
  [/^ttl|^timetolive/, 'ttl'],
] as const;
/** Common names that resemble one of ours only by chance. */
const UNRELATED = /^(?:tel|[cer]tl|tt[rsy]|conte[ns]t|expired|ipversion|if(?:ace|rame|name))$/;

/** Ignores the fields that a record does not have, with a warning, unless one is probably misspelt. */
export class ExtraFields {
  readonly #input: Input;
  readonly #used: readonly string[];
  readonly #known: ReadonlySet<string>;
  readonly #likely = new Map<string, string | undefined>();
  readonly #warned = new Set<string>();

  /** `used` are the fields that decide what the command does. `known` ones need no warning. */
  constructor(input: Input, used: Iterable<string>, known = RECORD_FIELDS) {
    this.#input = input;
    this.#used = [...used];
    this.#known = known;
  }

  /** Returns the field that a name probably stands for, unless the row has that one too. */
  likelyField(name: string, names: readonly string[]): string | undefined {
    if (this.#known.has(name)) return undefined;
    if (!this.#likely.has(name)) {
      if (this.#likely.size === CACHED_NAMES_MAX) this.#likely.clear();
      this.#likely.set(name, resembled(name, this.#used));
    }
    const field = this.#likely.get(name);
    return field === undefined || names.includes(field) ? undefined : field;
  }

  /** @throws RowError for a likely misspelling, or a condition that would not be checked */
  check(names: readonly string[], line: number): void {
    for (const name of names) {
      if (this.#known.has(name)) continue;
      const advice = this.#adviceOn(name, names);
      if (advice !== undefined)
        throw new RowError(`the field ${quoted(name)} is unknown: ${advice}`);
    }
    this.ignore(names, line);
  }

  /** Warns of the unknown fields, and refuses none. */
  ignore(names: readonly string[], line: number): void {
    for (const name of names) {
      if (this.#known.has(name) || this.#warned.size === WARNINGS_MAX || this.#warned.has(name))
        continue;
      this.#warned.add(name);
      const more = this.#warned.size === WARNINGS_MAX ? '; further ones are not listed' : '';
      const why = /^namespace$/i.test(name)
        ? 'only -n chooses the namespace'
        : 'it is not part of a record';
      this.#input.warn(
        `field ${name}`,
        `the field ${quoted(name)} is ignored: ${why}${more}`,
        line,
      );
    }
  }

  #adviceOn(name: string, names: readonly string[]): string | undefined {
    if (CONDITIONS.includes(name)) return 'only put --batch checks conditions';
    const field = this.likelyField(name, names);
    if (field !== undefined) return `did you mean ${quoted(field)}?`;
    const isCondition = /^if/i.test(name) && !UNRELATED.test(name.toLowerCase());
    return isCondition && this.#used.includes('ifAbsent')
      ? `use ${CONDITIONS.join(', ')}`
      : undefined;
  }
}

function resembled(name: string, fields: readonly string[]): string | undefined {
  const plain = name.toLowerCase().replaceAll(/[\s_.-]/g, '');
  if (UNRELATED.test(plain)) return undefined;
  const synonym = SYNONYMS.find(([pattern]) => pattern.test(plain))?.[1];
  return fields.find((field) => {
    const edits = field.length > 8 && plain.startsWith(field.slice(0, 2)) ? 2 : 1;
    if (Math.abs(plain.length - field.length) > edits) return field === synonym;
    return field === synonym || editDistance(plain, field.toLowerCase()) <= edits;
  });
}
