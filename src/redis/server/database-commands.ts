import { compileGlob } from '../glob.js';
import { LISTENER_LIMITS } from '../listener-limits.js';
import { errorReply, isErrorReply, type Reply } from '../reply.js';
import { flush } from './flush-command.js';
import { KeyPages } from './key-pages.js';
import type { CommandContext, ListenerCommand } from './listener-command.js';
import { scan } from './scan-command.js';

/** Covers the encoding of a key in a reply, and its array. */
const KEY_OVERHEAD_BYTES = 48;
const RANDOM_AMONG = 16;

const whole = { isBarrier: true, inMulti: 'refused' } as const;
const reads = { flags: ['readonly', 'noscript'], ...whole } as const;
const writes = { group: 'server', flags: ['write', 'noscript'], ...whole } as const;

/** The commands on a whole database. They read it page by page, so none is atomic. */
export const DATABASE_COMMANDS: readonly ListenerCommand[] = [
  { name: 'scan', arity: -2, group: 'generic', run: scan, ...reads },
  { name: 'keys', arity: 2, group: 'generic', run: listKeys, ...reads },
  { name: 'randomkey', arity: 1, group: 'generic', run: randomKey, ...reads },
  { name: 'dbsize', arity: 1, group: 'server', run: countKeys, ...reads },
  { name: 'flushdb', arity: -1, run: (context) => flush(context, 'selected'), ...writes },
  { name: 'flushall', arity: -1, run: (context) => flush(context, 'all'), ...writes },
];

async function listKeys(context: CommandContext): Promise<Reply> {
  const glob = compileGlob(context.args[1]!);
  if (isErrorReply(glob)) return glob;
  const keys: Uint8Array[] = [];
  let bytes = 0;
  for await (const { entries } of (await KeyPages.open(context, 'read')).all({
    prefix: glob.prefix,
  }))
    for (const { key } of entries) {
      if (!glob.matches(key)) continue;
      // A copy frees the page.
      keys.push(new Uint8Array(key));
      bytes += key.length + KEY_OVERHEAD_BYTES;
      if (bytes > LISTENER_LIMITS.unsentBytes)
        return errorReply(`ERR over ${keys.length - 1} keys match, too many for KEYS: use SCAN`);
    }
  return keys;
}

async function randomKey(context: CommandContext): Promise<Reply> {
  const { random } = context.listener;
  const pages = await KeyPages.open(context, 'read');
  for (const fromToken of [random.nextU32(), undefined])
    for await (const { entries } of pages.all({ fromToken, pageSize: RANDOM_AMONG }))
      if (entries.length > 0) return entries[random.nextU32() % entries.length]!.key;
  return null;
}

async function countKeys(context: CommandContext): Promise<Reply> {
  const pages = await KeyPages.open(context, 'read');
  const { keyCounts } = context.listener;
  const { access, namespace } = pages.database;
  keyCounts.follow(namespace, access.idOf(namespace));
  return (await keyCounts.count(namespace, pages.all())).keys;
}
