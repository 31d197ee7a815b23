import { quoted } from '../../stdx/nearest.js';
import {
  findColumn,
  findPath,
  formatPath,
  listColumns,
  namesIn,
  parsePath,
  unlessInvalid,
  type Path,
} from './columns.js';
import { invalidInput, RowError } from './file-errors.js';
import type { Input } from './input.js';
import { JsonFields } from './json-fields.js';
import { JsonSplitter, type Wrapper } from './json-splitter.js';
import { eachEntry, valueEnd } from './json-syntax.js';
import { peekRows, type Fields, type Row } from './rows.js';
import { SAMPLE_CHARACTERS, SAMPLE_ROWS } from './table.js';

/** The start of a kv command's JSON output. */
const ENVELOPE = /^\s*\{\s*"schemaVersion":\s*\d+,\s*"command":/;
const ENVELOPE_PATH = ['result', 'items'];
/** etcd leaves out the array of keys if it is empty. */
const EMPTY_ETCD = /^\s*\{\s*"header":\s*\{\s*"cluster_id"[^{}]*\}\s*\}\s*$/;
/** The start of a file of rejected rows. */
const REJECTED = /^# line \d+: /;
/** How far, and among how many arrays and elements, the rows of a wrapper are looked for. */
const SEARCH = { depth: 8, arrays: 100, elements: 20 };

/** Returns the text from its first character that is neither white space nor a comment. */
function significant(head: string): string {
  return head.replace(/^(?:\s*(?:#|\/\/).*[\r\n])*[\s\x1e]*/, '');
}

/** Whether text is too short to tell if it is an envelope. */
function mayBecomeEnvelope(head: string): boolean {
  const start = significant(head).replaceAll(/\s/g, '').replace(/:\d+/, ':');
  const isInComment = start.startsWith('#') || start.startsWith('/');
  return isInComment || '{"schemaVersion":,"command"'.startsWith(start);
}

/** Returns the JSON format that text starts with, if any. `{user:1}:cart` is not JSON. */
export function jsonFormatOf(head: string): 'json' | 'jsonl' | undefined {
  if (head.startsWith('# line ')) return 'jsonl';
  const text = significant(head);
  if (ENVELOPE.test(text) || /^\[\s*[[\]{"]|^\{[ \t]*[\r\n]/.test(text)) return 'json';
  return /^\{\s*(?:["']|\}\s*\{)/.test(text) ? 'jsonl' : undefined;
}

/** What is known about the rows of JSON input. */
export interface RowSearch {
  readonly format: 'json' | 'jsonl';
  /** The path of the array of rows, if the user gave it. `.` is the top level. */
  readonly rows?: string | undefined;
  /** The rows are the members of an object, at the top level or at `rows`. */
  readonly entries?: boolean | undefined;
  /** The key columns, or undefined if the rows are records. */
  readonly keys: readonly string[] | undefined;
  /** The writer may wait for a response, so only the first object is read ahead. */
  readonly isBatch?: boolean;
  /** The fields that may stand beside an array of records. */
  readonly ignoredFields?: readonly string[] | undefined;
}

/** An array inside an object. */
interface Candidate {
  readonly path: Path;
  /** Those of its first elements that are objects. */
  readonly sample: readonly Fields[];
  readonly isEmpty: boolean;
}

/** Returns the object around the rows, unless they stand at the top level. @throws KvError */
export async function findWrapper(input: Input, search: RowSearch): Promise<Wrapper | undefined> {
  const head = await input.peek((text) => !mayBecomeEnvelope(text));
  if (REJECTED.test(head) || search.rows === '.') return undefined;
  if (search.rows !== undefined) return wrapperAt(parsePath(search.rows));
  if (search.entries === true || !significant(head).startsWith('{')) return undefined;
  if (ENVELOPE.test(head)) return wrapperAt(ENVELOPE_PATH);
  const found = await detectArray(input, search);
  if (found === undefined) return undefined;
  const { path, sample } = found;
  const hasRecords = search.keys === undefined && namesIn(sample).includes('key');
  const array = `the array ${quoted(formatPath(path))}`;
  const doubt = (problem: string): never => {
    throw new RowError(`${array} seems to hold the rows, but ${problem}: name them with --rows`);
  };
  // Records take no field from around them. An export of etcd has its own checks.
  if (search.isBatch === true || (hasRecords && formatPath(path) !== 'kvs'))
    return {
      onField: (name) => {
        if (name !== path[0] && search.ignoredFields?.includes(name) !== true)
          throw new RowError(
            `the field ${quoted(name)} beside ${array} is unknown: remove it, or name it with --ignore-fields`,
          );
      },
      ...wrapperAt(path),
    };
  return {
    onField: (name) => {
      if (name === 'more' && formatPath(path) === 'kvs')
        input.warn('more', 'etcd has more keys than this export: repeat it without --limit');
      if (search.keys?.includes(name) === true)
        doubt(`the object around it has ${quoted(name)} too`);
    },
    onOtherRows: () => doubt('there is another array of objects'),
    ...wrapperAt(path),
  };
}

function wrapperAt(path: Path): Wrapper {
  return { path, isEnvelope: formatPath(path) === formatPath(ENVELOPE_PATH) };
}

/** Objects that have the key columns are rows. Otherwise, the one array whose elements have them. */
async function detectArray(input: Input, search: RowSearch): Promise<Candidate | undefined> {
  const { format, keys, isBatch = false } = search;
  const fits = (sample: readonly Fields[]): boolean => {
    const columns = namesIn(sample);
    if (keys === undefined) return columns.includes('key');
    return keys.every((key) => findPath(key, { columns, sample }) !== undefined);
  };
  const first = await firstObjects(input, format, 1);
  if (!isBatch && EMPTY_ETCD.test(first.text) && keys?.includes('key') !== false)
    throw invalidInput(`${input.name} is an export of etcd without keys: check its --prefix`);
  const { names, arrays } = explore(first.text);
  // A record that is broken, or whose key is misspelt, must not pass for a wrapper.
  const roots = keys?.flatMap((key) => [key, ...parsePath(key).slice(0, 1)]);
  const hasRoot = (roots ?? ['key', 'value', 'siblings']).some(
    (root) => findColumn(root, names) !== undefined,
  );
  const fitting = arrays.filter(({ sample }) => fits(sample));
  const [fit, otherFit] = fitting;
  if (arrays.length === 0 || (hasRoot && (keys === undefined || fit === undefined)))
    return undefined;
  const { rows } = isBatch ? first : await firstObjects(input, format, SAMPLE_ROWS);
  const objects = rows.flatMap((row) => unlessInvalid(() => new JsonFields(row.text)) ?? []);
  const isAlone = rows.length <= 1 && !isBatch;
  if (fits(objects) || (hasRoot && rows.length > 0 && objects.length === 0)) {
    if (isAlone && fit !== undefined)
      throw invalidInput(
        `${input.name} has the key in two places: pass --rows ${quoted(formatPath(fit.path))} for the elements of that array, or --rows . for the whole object`,
      );
    return undefined;
  }
  if (otherFit !== undefined) {
    const advice = isBatch ? 'keep only one' : 'choose one with --rows';
    throw invalidInput(
      `${input.name} has rows in several arrays, ${listColumns(fitting.map(({ path }) => formatPath(path)))}: ${advice}`,
    );
  }
  const [only, other] = arrays;
  if (fit !== undefined || only === undefined || other !== undefined) return fit;
  // The fields of the elements explain an unknown column better than the wrapper's do.
  const isRows = only.isEmpty ? names.length === 1 : isAlone && only.sample.length > 0;
  return isRows ? only : undefined;
}

/** Reads the first top-level objects. `text` is the first of them, as far as a row may reach. */
async function firstObjects(
  input: Input,
  format: RowSearch['format'],
  count: number,
): Promise<{ readonly rows: readonly Row[]; readonly text: string }> {
  const splitter = new JsonSplitter(format);
  const rows: Row[] = [];
  let characters = 0;
  await peekRows(input, splitter, (row) => {
    if (row === undefined || row.text.startsWith('//')) return true;
    rows.push(row);
    characters += row.text.length;
    return rows.length < count && (rows.length < 2 || characters < SAMPLE_CHARACTERS);
  });
  return { rows, text: (rows[0] ?? splitter.pending.take(splitter.pending.end)).text };
}

/** Lists the fields and arrays of an object, up to its first syntax error. */
function explore(text: string): {
  readonly names: readonly string[];
  readonly arrays: readonly Candidate[];
} {
  const names: string[] = [];
  const arrays: Candidate[] = [];
  const visit = (path: Path, start: number): number => {
    if (path.length === 1 && names.length < SAMPLE_ROWS) names.push(...path);
    if (text[start] === '{' && path.length < SEARCH.depth)
      return eachEntry(text, start, (name, from) => visit([...path, name], from));
    if (text[start] !== '[' || arrays.length === SEARCH.arrays) return valueEnd(text, start);
    const array = { path, sample: [] as Fields[], isEmpty: true };
    arrays.push(array);
    return eachEntry(text, start, (index, from) => {
      array.isEmpty = false;
      const to = valueEnd(text, from);
      const isSampled = Number(index) < SEARCH.elements && text[from] === '{';
      if (isSampled && (index === '0' || to - start < SAMPLE_CHARACTERS))
        array.sample.push(new JsonFields(text.slice(from, to)));
      return to;
    });
  };
  if (text.startsWith('{')) unlessInvalid(() => visit([], 0));
  return { names, arrays };
}
