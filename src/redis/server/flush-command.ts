import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { ClientRequest, ClientResult } from '../../core/operations.js';
import type { ScannedKey } from '../../core/scan/scan-messages.js';
import { highestOf } from '../../core/version/hlc.js';
import { originOf } from '../../core/version/origin.js';
import { compareVersions } from '../../core/version/version.js';
import { pause } from '../../env/pause.js';
import { SYNTAX_ERROR, wordOf } from '../data/commands/arguments.js';
import { failureReply } from '../data/failure-reply.js';
import { FLUSH_MARK, markRequest } from '../data/flush-mark.js';
import { execute, readRequest, transactRequest } from '../data/requests.js';
import type { Release } from '../data/window-share.js';
import { errorReply, OK, type Reply } from '../reply.js';
import { KeyPages } from './key-pages.js';
import type { CommandContext } from './listener-command.js';

const DELETES_AT_ONCE = 64;
const PASSES_MAX = 32;

/**
 * Deletes every value whose origin is before the flush, even if it has been changed or renamed since.
 * It goes key by key, because dropping the namespace would lose its grants and settings.
 */
export async function flush(context: CommandContext, which: 'selected' | 'all'): Promise<Reply> {
  const { args, client, listener } = context;
  if (args.length > 2 || (args.length === 2 && !['sync', 'async'].includes(wordOf(args[1]!))))
    return SYNTAX_ERROR;
  const others = which === 'all' ? listener.namespaces : [];
  const modes = await Promise.all(
    others.map((name) => client.access.openNamespace(name, { create: false })),
  );
  const existing = others.filter((_, i) => modes[i] !== undefined);
  const names = new Set([listener.namespaces[client.database]!, ...existing]);
  // All roles are checked, and all times fixed, before the first delete.
  const databases = await Promise.all(
    [...names].map((name) => KeyPages.open(context, 'write', name)),
  );
  await Promise.all(databases.map((pages) => pages.cutMs()));
  const stale = context.staleness();
  if (stale !== undefined) throw stale;
  const progress: Progress = { deleted: 0, isMarked: false, error: undefined };
  try {
    const cutsMs = await Promise.all(databases.map((pages) => begin(context, pages, progress)));
    const late = context.staleness();
    if (late !== undefined) throw late;
    if (progress.isMarked) await pause(listener.clock, FLUSH_MARK.cacheMs);
    for (const [index, pages] of databases.entries())
      await empty(context, { pages, cutMs: cutsMs[index]! }, progress);
    return OK;
  } catch (thrown) {
    const error = expected(thrown);
    if (progress.deleted === 0 && !progress.isMarked) return failureReply(error);
    return errorReply(
      `ERR ${error.code} partly applied: deleted ${progress.deleted} keys, then ${error.message}`,
    );
  } finally {
    for (const name of names) listener.keyCounts.forget(name);
  }
}

interface Progress {
  deleted: number;
  /** Other listeners may be deleting old content. */
  isMarked: boolean;
  error: KvError | undefined;
}

/** A database, and the version time that divides its earlier and later writes. */
interface Cut {
  readonly pages: KeyPages;
  readonly cutMs: number;
}

/**
 * Sets the mark of a database whose clocks have just been cut, so that its version is above all earlier
 * writes. Returns a second cut, which is not below the mark. @throws KvError
 */
async function begin(
  context: CommandContext,
  pages: KeyPages,
  progress: Progress,
): Promise<number> {
  if (pages.mode === 'serial') {
    const result = await send(context, markRequest(pages.database.namespace, 'begins'));
    progress.isMarked ||= !(result instanceof KvError);
    if (result instanceof KvError) throw result;
  }
  return await pages.cutMs();
}

/**
 * Scans at least twice, and until a pass finds nothing old. A commit that was under way before the mark
 * can still move old content behind the first pass. In `lww` mode no command copies. @throws KvError
 */
async function empty(context: CommandContext, cut: Cut, progress: Progress): Promise<void> {
  const { pages, cutMs } = cut;
  const isLww = pages.mode === 'lww';
  const isOld = ({ version }: ScannedKey): boolean =>
    (isLww ? version.ms : originOf(version)) <= cutMs;
  let markedMs = -Infinity;
  const renewMark = async (): Promise<void> => {
    const nowMs = context.listener.clock.monotonicMs();
    if (pages.mode !== 'serial' || nowMs - markedMs < FLUSH_MARK.renewMs) return;
    markedMs = nowMs;
    await send(context, markRequest(pages.database.namespace, 'continues'));
  };
  for (let pass = 0; pass < PASSES_MAX; pass++) {
    let hasFound = false;
    for await (const { entries } of pages.all()) {
      await renewMark();
      const older = entries.filter(isOld);
      hasFound ||= older.length > 0;
      while (older.length > 0) {
        const requests = older.splice(0, DELETES_AT_ONCE).map((one) => deleteOf(cut, one));
        await Promise.all(requests.map((request) => remove(context, request, progress)));
        if (progress.error !== undefined) throw progress.error;
      }
    }
    if (isLww || (pass > 0 && !hasFound)) return;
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

async function remove(
  context: CommandContext,
  request: ClientRequest,
  progress: Progress,
): Promise<void> {
  const release = await new Promise<Release>((start) => {
    context.client.parts.session.share.add({
      requestBytes: 0,
      awaitsValue: false,
      isHeavy: false,
      isResumed: false,
      start,
    });
  });
  const result = progress.error ?? (await deleteOld(context, request));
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
  context: CommandContext,
  first: ClientRequest,
): Promise<boolean | KvError> {
  for (let restamps = 0, request = first; ; restamps++) {
    const result = await send(context, request);
    if (!(result instanceof KvError)) return true;
    if (result.code === 'KV_CONDITION_FAILED') return false;
    const floor = result.supersededBy;
    if (floor === undefined || first.kind !== 'delete' || restamps === LIMITS.restamps)
      return result;
    // Any other version is that of a later write.
    if (compareVersions(floor, highestOf(floor.ms)) !== 0) return false;
    const read = await send(context, readRequest('exists', first.namespace, first.key));
    if (read instanceof KvError) return read;
    if (read.version === undefined || read.version.ms > (first.version?.ms ?? 0)) return false;
    request = { ...first, version: highestOf(floor.ms + 1) };
  }
}

function send(
  { client, listener }: CommandContext,
  request: ClientRequest,
): Promise<ClientResult | KvError> {
  return execute(client.access, request, { remainingMs: listener.settings.timeoutMs });
}
