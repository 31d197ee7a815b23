import { RING_SIZE, tokenOf } from '../../core/ring/token.js';
import { decodeCursor } from '../../core/scan/scan-cursor.js';
import type { ScannedKey } from '../../core/scan/scan-messages.js';
import { byteText } from '../../stdx/byte-text.js';
import { utf8Encode } from '../../stdx/bytes.js';
import type { Args } from '../data/command.js';
import { NOT_AN_INTEGER, SYNTAX_ERROR, wordOf } from '../data/commands/arguments.js';
import { isHash } from '../data/stored-value.js';
import { compileGlob, type Glob } from '../glob.js';
import { errorReply, isErrorReply, type ErrorReply, type Reply } from '../reply.js';
import { KeyPages, type PageOptions } from './key-pages.js';
import { numberOf, shown, type CommandContext } from './listener-command.js';

interface ScanOptions {
  readonly glob: Glob | undefined;
  readonly count: number;
  readonly type: string | undefined;
}

const COUNT = { min: 100, max: 10_000 };
/** The pages of one reply. An empty database takes up to eight. */
const PAGES = 16;
/** Up to these, a reply holds all keys of a token, so that its cursor needs no state. */
const IN_ONE_TOKEN = { keys: 10_000, pages: 128 };
/** A cursor's bits from this one upwards name a remembered kv cursor. */
const REMEMBERED = 2 ** 33;
const REMEMBERED_IDS = 2 ** 20 - 1;
const TYPES = ['string', 'hash', 'list', 'set', 'zset', 'stream'];
const INVALID_CURSOR = errorReply('ERR invalid cursor');
const FORGOTTEN_CURSOR = errorReply(
  'ERR invalid cursor: only the listener that returned it can continue inside a large hash tag, and with the same MATCH; start again at 0',
);

/** Runs SCAN. A cursor is the next token plus one, so any listener can continue from it. */
export async function scan(context: CommandContext): Promise<Reply> {
  const { args, listener } = context;
  const text = wordOf(args[1]!);
  const cursor = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(cursor)) return INVALID_CURSOR;
  const token = Math.max(0, (cursor % REMEMBERED) - 1);
  if (token >= RING_SIZE) return INVALID_CURSOR;
  const options = optionsOf(args);
  if (isErrorReply(options)) return options;

  const pages = await KeyPages.open(context, 'read');
  const prefix = options.glob?.prefix ?? new Uint8Array(0);
  const nameOf = (id: number): string => `${id} ${pages.database.namespace} ${byteText(prefix)}`;
  const remembered = cursor < REMEMBERED ? '' : listener.cursors.get(nameOf(cursor));
  if (remembered === undefined) return FORGOTTEN_CURSOR;
  const fromToken = remembered === '' && cursor > 0 ? token : undefined;
  const start = { prefix, cursor: remembered, fromToken, keysOnly: options.type === undefined };
  const found = await collect(pages, { start, token }, options);

  const reply = (next: number, keys: readonly Uint8Array[]): Reply => [utf8Encode(`${next}`), keys];
  if (found.cursor === '') return reply(0, found.keys);
  const next = decodeCursor(found.cursor).token;
  if (next > token)
    return reply(
      next + 1,
      found.keys.filter((key) => tokenOf(key) < next),
    );
  const id = (1 + (listener.random.nextU32() % REMEMBERED_IDS)) * REMEMBERED + token + 1;
  listener.cursors.set(nameOf(id), found.cursor);
  return reply(id, found.keys);
}

/** Reads pages until there are enough keys for a reply. Returns those that match, and the kv cursor. */
async function collect(
  pages: KeyPages,
  { start, token }: { readonly start: PageOptions; readonly token: number },
  options: ScanOptions,
): Promise<{ readonly keys: readonly Uint8Array[]; readonly cursor: string }> {
  const keys: Uint8Array[] = [];
  let seen = 0;
  let place: PageOptions = start;
  for (let read = 1; ; read++) {
    const pageSize = seen < options.count ? options.count - seen : 0;
    const { entries, cursor } = await pages.read({ ...place, pageSize });
    seen += entries.length;
    // A copy frees the page, which may hold values.
    for (const entry of entries) if (matches(entry, options)) keys.push(new Uint8Array(entry.key));
    if (cursor === '') return { keys, cursor };
    const isInFirstToken = start.cursor === '' && decodeCursor(cursor).token === token;
    const isEnough = isInFirstToken
      ? seen > IN_ONE_TOKEN.keys || read >= IN_ONE_TOKEN.pages
      : seen >= options.count || read >= PAGES;
    if (isEnough) return { keys, cursor };
    place = { ...start, fromToken: undefined, cursor };
  }
}

function matches({ key, value }: ScannedKey, { glob, type }: ScanOptions): boolean {
  if (type !== undefined && type !== (isHash(value) ? 'hash' : 'string')) return false;
  return glob?.matches(key) ?? true;
}

function optionsOf(args: Args): ScanOptions | ErrorReply {
  let pattern: Uint8Array | undefined;
  let count: number | undefined = COUNT.min;
  let type: string | undefined;
  for (let at = 2; at < args.length; at += 2) {
    const value = args[at + 1];
    if (value === undefined) return SYNTAX_ERROR;
    const option = wordOf(args[at]!);
    if (option === 'match') pattern = value;
    else if (option === 'count') count = numberOf(value);
    else if (option === 'type') type = wordOf(value);
    else return SYNTAX_ERROR;
    if (count === undefined) return NOT_AN_INTEGER;
    if (count < 1) return SYNTAX_ERROR;
    if (type !== undefined && !TYPES.includes(type))
      return errorReply(`ERR unknown type name '${shown(value)}'`);
  }
  const glob = pattern && compileGlob(pattern);
  if (isErrorReply(glob)) return glob;
  return { glob, type, count: Math.min(COUNT.max, Math.max(COUNT.min, count)) };
}
