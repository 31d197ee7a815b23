import { expected, KvError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { ClientRequest } from '../../core/operations.js';
import type { ScannedKey } from '../../core/scan/scan-messages.js';
import { highestOf } from '../../core/version/hlc.js';
import { compareVersions } from '../../core/version/version.js';
import { SYNTAX_ERROR, wordOf } from '../data/commands/arguments.js';
import { failureReply } from '../data/failure-reply.js';
import type { Release } from '../data/lane.js';
import { execute, readRequest, transactRequest } from '../data/requests.js';
import { errorReply, OK, type Reply } from '../reply.js';
import { KeyPages } from './key-pages.js';
import type { Call } from './listener-command.js';

const DELETES_AT_ONCE = 64;

/** Deletes key by key, because dropping the namespace would lose its grants and settings. */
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
    for (const [index, pages] of databases.entries()) {
      const cutMs = cutsMs[index]!;
      for await (const { entries } of pages.all()) {
        const older = entries.filter(({ version }) => version.ms <= cutMs);
        while (older.length > 0) {
          const requests = older
            .splice(0, DELETES_AT_ONCE)
            .map((one) => deleteOf(pages, one, cutMs));
          await Promise.all(requests.map((request) => remove(call, request, progress)));
          if (progress.error !== undefined) throw progress.error;
        }
      }
    }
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

/** Returns a delete that loses to any write since the scan, however late it arrives. */
function deleteOf(pages: KeyPages, { key, version }: ScannedKey, cutMs: number): ClientRequest {
  const { namespace } = pages.database;
  if (pages.mode === 'lww')
    return { kind: 'delete', namespace, key, level: '', trace: false, version: highestOf(cutMs) };
  return transactRequest(namespace, {
    conditions: [{ kind: 'version', key, version }],
    writes: [{ kind: 'delete', key }],
  });
}

async function remove(call: Call, request: ClientRequest, progress: Progress): Promise<void> {
  const release = await new Promise<Release>((start) => {
    call.client.parts.session.lane.add({
      requestBytes: 0,
      awaitsValue: false,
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
 * Returns false if the key has changed since the flush began. In a long flush, the nodes can refuse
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
