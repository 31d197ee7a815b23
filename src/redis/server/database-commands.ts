import { tokenOf } from '../../core/ring/token.js';
import { compileGlob } from '../glob.js';
import { LISTENER_LIMITS } from '../listener-limits.js';
import { errorReply, isErrorReply, type Reply } from '../reply.js';
import { flush } from './flush-command.js';
import { KeyPages } from './key-pages.js';
import type { Call, ListenerCommand } from './listener-command.js';
import { scan } from './scan-command.js';

const COUNTED_KEYS = 10_000;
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
  { name: 'flushdb', arity: -1, run: (call) => flush(call, 'selected'), ...writes },
  { name: 'flushall', arity: -1, run: (call) => flush(call, 'all'), ...writes },
];

async function listKeys(call: Call): Promise<Reply> {
  const glob = compileGlob(call.args[1]!);
  if (isErrorReply(glob)) return glob;
  const keys: Uint8Array[] = [];
  let bytes = 0;
  for await (const { entries } of (await KeyPages.open(call, 'read')).all({ prefix: glob.prefix }))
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

async function randomKey(call: Call): Promise<Reply> {
  const { random } = call.listener;
  const pages = await KeyPages.open(call, 'read');
  for (const fromToken of [random.nextU32(), undefined])
    for await (const { entries } of pages.all({ fromToken, pageSize: RANDOM_AMONG }))
      if (entries.length > 0) return entries[random.nextU32() % entries.length]!.key;
  return null;
}

/** Estimates a large database from the share of the ring that its first keys fill. */
async function countKeys(call: Call): Promise<Reply> {
  let count = 0;
  let last = { token: -1, keys: 0 };
  for await (const { entries, progress } of (await KeyPages.open(call, 'read')).all()) {
    count += entries.length;
    for (const { key } of entries) {
      const token = tokenOf(key);
      last = { token, keys: token === last.token ? last.keys + 1 : 1 };
    }
    // A large hash tag tends to be where the count stops, and says nothing about the rest.
    if (count > COUNTED_KEYS)
      return last.keys + (progress > 0 ? Math.round((count - last.keys) / progress) : 0);
  }
  return count;
}
