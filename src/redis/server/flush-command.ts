import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { ClientRequest } from '../../core/operations.js';
import type { ScannedKey } from '../../core/scan/scan-messages.js';
import { highestOf } from '../../core/version/hlc.js';
import { originOf } from '../../core/version/origin.js';
import { compareVersions } from '../../core/version/version.js';
import { SYNTAX_ERROR, wordOf } from '../data/commands/arguments.js';
import { failureReply } from '../data/failure-reply.js';
import type { Release } from '../data/lane.js';
import { execute, readRequest, transactRequest } from '../data/requests.js';
import { errorReply, OK, type Reply } from '../reply.js';
import { KeyPages } from './key-pages.js';
import type { Call } from './listener-command.js';

const DELETES_AT_ONCE = 64;
const PASSES_MAX = 32;

/**
 * Deletes every value whose origin is before the flush, even if it has been changed or renamed since.
 * It goes key by key, because dropping the namespace would lose its grants and settings.
 */
export async function flush(call: Call, which: 'selected' | 'all'): Promise<Reply> {
  const { args, client, listener } = call;
  if (args.length > 2 || (args.length === 2 && !['sync', 'async'].includes(wordOf(args[1]!))))
    return SYNTAX_ERROR;
  const others = which === 'all' ? listener.namespaces : [];
  const modes = await Promise.all(
    others.map((name) => client.access.openNamespace(name, { create: false })),
  );
  const existing = others.filter((_, i) => modes[i] !== undefined);
  const names = new Set([listener.namespaces[client.database]!, ...existing]);
  // All roles are checked, and all times fixed, before the first delete.
  const databases = await Promise.all([...names].map((name) => KeyPages.open(call, 'write', name)));
  const cutsMs = await Promise.all(databases.map((pages) => pages.cutMs()));
  const stale = call.staleness();
  if (stale !== undefined) throw stale;
  const progress: Progress = { deleted: 0, error: undefined };
  try {
    for (const [index, pages] of databases.entries())
      await empty(call, { pages, cutMs: cutsMs[index]! }, progress);
    return OK;
  } catch (thrown) {
    const error = expected(thrown);
    if (progress.deleted === 0) return failureReply(error);
    return errorReply(
      `ERR ${error.code} partly applied: deleted ${progress.deleted} keys, then ${error.message}`,
    );
  } finally {
    for (const name of names) listener.keyCounts.forget(name);
  }
}

interface Progress {
  deleted: number;
  error: KvError | undefined;
}

/** A database, and the version time that divides its earlier and later writes. */
interface Cut {
  readonly pages: KeyPages;
  readonly cutMs: number;
}

/**
 * Scans until a pass finds nothing old, because old content can be copied to a key that a pass has
 * left behind. In `lww` mode no command copies. @throws KvError
 */
async function empty(call: Call, cut: Cut, progress: Progress): Promise<void> {
  const { pages, cutMs } = cut;
  const isLww = pages.mode === 'lww';
  const isOld = ({ version }: ScannedKey): boolean =>
    (isLww ? version.ms : originOf(version)) <= cutMs;
  for (let pass = 0; pass < PASSES_MAX; pass++) {
    let hasFound = false;
    for await (const { entries } of pages.all()) {
      const older = entries.filter(isOld);
      hasFound ||= older.length > 0;
      while (older.length > 0) {
        const requests = older.splice(0, DELETES_AT_ONCE).map((one) => deleteOf(cut, one));
        await Promise.all(requests.map((request) => remove(call, request, progress)));
        if (progress.error !== undefined) throw progress.error;
      }
    }
    if (isLww || !hasFound) return;
  }
  throw new KvError('KV_UNAVAILABLE', 'other clients kept moving old values; repeat the command');
}

/** Returns a delete that loses to any write of new content, however late it arrives. */
function deleteOf({ pages, cutMs }: Cut, { key, version }: ScannedKey): ClientRequest {
  const { namespace } = pages.database;
  if (pages.mode === 'lww')
    return { kind: 'delete', namespace, key, level: '', trace: false, version: highestOf(cutMs) };
  return transactRequest(namespace, {
    conditions: [{ kind: 'version', key, version, originUntilMs: cutMs }],
    writes: [{ kind: 'delete', key }],
  });
}

async function remove(call: Call, request: ClientRequest, progress: Progress): Promise<void> {
  const release = await new Promise<Release>((start) => {
    call.client.parts.session.lane.add({
      requestBytes: 0,
      awaitsValue: false,
      isHeavy: false,
      isResumed: false,
      start,
    });
  });
  const result = progress.error ?? (await deleteOld(call, request));
  release();
  if (!(result instanceof KvError)) progress.deleted += Number(result);
  else if (progress.error === undefined || result.outcome !== 'not_applied')
    progress.error = result;
}

/**
 * Returns false if the key has got new content since the flush began. In a long flush, the nodes can refuse
 * the delete's version as too old. It then gets the lowest that they accept, once a read has shown
 * that the key is still old.
 */
async function deleteOld(
  { client, listener }: Call,
  first: ClientRequest,
): Promise<boolean | KvError> {
  const send = (request: ClientRequest) =>
    execute(client.access, request, listener.settings.timeoutMs);
  for (let restamps = 0, request = first; ; restamps++) {
    const result = await send(request);
    if (!(result instanceof KvError)) return true;
    if (result.code === 'KV_CONDITION_FAILED') return false;
    const floor = result.supersededBy;
    if (floor === undefined || first.kind !== 'delete' || restamps === LIMITS.restamps)
      return result;
    // Any other version is that of a later write.
    if (compareVersions(floor, highestOf(floor.ms)) !== 0) return false;
    const read = await send(readRequest('exists', first.namespace, first.key));
    if (read instanceof KvError) return read;
    if (read.version === undefined || read.version.ms > (first.version?.ms ?? 0)) return false;
    request = { ...first, version: highestOf(floor.ms + 1) };
  }
}
