import type { FoundValue } from './get-result.js';
import { check, checkOptions, TEXT, type BytesLike } from './input/arguments.js';

/** Computes the value that replaces all siblings of a key. `null` deletes them. */
export type Merge = (values: readonly FoundValue[]) => BytesLike | null | Promise<BytesLike | null>;

type Values = readonly Pick<FoundValue, 'text' | 'json'>[];
/** The totals that one writer has added and subtracted. Both only grow. */
type Tally = readonly [added: number, subtracted: number];

const AMOUNT = check('a safe integer', Number.isSafeInteger);
const ITEMS = check('an array', Array.isArray);

/**
 * Merges sets stored as JSON arrays, and adds the given items. Items are equal if their JSON is. An
 * item removed from one sibling stays if another has it.
 * @throws TypeError or SyntaxError if a value is not a JSON array
 */
export function mergeUnion(values: Values, added: readonly unknown[] = []): string {
  ITEMS('added', added);
  const items = values.flatMap((value): readonly unknown[] => {
    const list = value.json();
    if (Array.isArray(list)) return list;
    throw unmergeable('a JSON array');
  });
  // Inside an array, every item has a JSON form.
  const texts = [...items, ...added].map((item) => JSON.stringify([item]).slice(1, -1));
  return `[${[...new Set(texts)].sort().join(',')}]`;
}

/**
 * Keeps the largest of decimal numbers. Integers of any size compare exactly.
 * @throws TypeError if a value is not a number
 */
export function mergeMax(values: Values): string | null {
  let largest: { readonly text: string; readonly number: number | bigint } | undefined;
  for (const value of values) {
    const text = value.text().trim();
    if (!/^-?\d+(?:\.\d+)?(?:e[+-]?\d+)?$/i.test(text)) throw unmergeable('a number');
    const number = /^-?\d+$/.test(text) ? BigInt(text) : Number(text);
    if (largest === undefined || number > largest.number) largest = { text, number };
  }
  return largest?.text ?? null;
}

/**
 * Merges counters, and optionally adds an amount. A counter keeps totals per writer, such as
 * `{"web-1":[5,2]}`, because summing plain numbers would count the siblings' shared history twice.
 * Each writer needs its own name, must run one update at a time, and must read its own writes.
 * @throws TypeError or SyntaxError if a value is not such a counter
 */
export function mergeCounters(
  values: Values,
  change?: { readonly writer: string; readonly amount: number },
): string {
  const tallies = talliesOf(values);
  if (change !== undefined) {
    checkOptions(change, { writer: TEXT, amount: AMOUNT }, ['writer', 'amount']);
    const { writer, amount } = change;
    const [added, subtracted] = tallies.get(writer) ?? [0, 0];
    const tally = [added + Math.max(0, amount), subtracted + Math.max(0, -amount)];
    if (!isTally(tally)) throw new RangeError(`adding ${amount} would overflow the counter`);
    tallies.set(writer, tally);
  }
  return JSON.stringify(Object.fromEntries([...tallies].sort(([a], [b]) => (a < b ? -1 : 1))));
}

/** Returns the total of counters written by `mergeCounters`. */
export function sumCounters(values: Values): bigint {
  let sum = 0n;
  for (const [added, subtracted] of talliesOf(values).values()) sum += BigInt(added - subtracted);
  return sum;
}

function talliesOf(values: Values): Map<string, Tally> {
  const tallies = new Map<string, Tally>();
  const wanted = 'a counter written by mergeCounters';
  for (const value of values) {
    const counter = value.json();
    if (typeof counter !== 'object' || counter === null || Array.isArray(counter))
      throw unmergeable(wanted);
    for (const [writer, tally] of Object.entries(counter)) {
      if (!isTally(tally)) throw unmergeable(wanted);
      const [added, subtracted] = tallies.get(writer) ?? [0, 0];
      tallies.set(writer, [Math.max(added, tally[0]), Math.max(subtracted, tally[1])]);
    }
  }
  return tallies;
}

function isTally(given: unknown): given is Tally {
  if (!Array.isArray(given) || given.length !== 2) return false;
  return given.every((total) => Number.isSafeInteger(total) && total >= 0);
}

function unmergeable(wanted: string): TypeError {
  return new TypeError(`cannot merge a value that is not ${wanted}`);
}
