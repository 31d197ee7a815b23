import { KvError } from '../../core/errors.js';
import { transactionMs } from '../../core/operations.js';
import type { Clock } from '../../env/clock.js';
import { byteText } from '../../stdx/byte-text.js';
import { errorReply, type ErrorReply } from '../reply.js';
import { DATA_LIMITS } from './data-limits.js';
import { distinct, tooManyKeys, type Target, type WatchedKey } from './job.js';
import { execute, snapshotIn, snapshotRequest, wrongMode } from './requests.js';

/** The keys that a connection watches. */
export interface Watch {
  readonly namespace: string;
  readonly keys: readonly WatchedKey[];
}

export const OTHER_DATABASE = errorReply(
  'ERR a transaction and the keys that it watches must be in one database',
);

/**
 * Reads the versions of further keys. A key that is already watched keeps its first version.
 * @throws KvError
 */
export async function extendWatch(
  watch: Watch | undefined,
  { access, namespace, keys }: Target & { readonly keys: readonly Uint8Array[] },
  { clock, timeoutMs }: { readonly clock: Clock; readonly timeoutMs: number },
): Promise<Watch | ErrorReply> {
  const known = watch?.keys ?? [];
  if (known.length > 0 && watch?.namespace !== namespace) return OTHER_DATABASE;
  const names = new Set(known.map(({ key }) => byteText(key)));
  // The copies do not keep the connection's input alive.
  const added = distinct(keys)
    .filter((key) => !names.has(byteText(key)))
    .map((key) => new Uint8Array(key));
  if (keys.length > DATA_LIMITS.keys || known.length + added.length > DATA_LIMITS.keys)
    throw tooManyKeys();
  const mode =
    access.modeOf(namespace) ?? (await access.openNamespace(namespace, { create: false }));
  if (mode !== undefined && mode !== 'serial') throw wrongMode('WATCH', namespace, mode);
  const request = snapshotRequest(namespace, added, true);
  const endMs = clock.monotonicMs() + DATA_LIMITS.replicaWaitShare * timeoutMs;
  const limits = {
    remainingMs: timeoutMs + transactionMs(request),
    mayWait: (retryMs: number) => retryMs < endMs,
  };
  const snapshot =
    mode === undefined || added.length === 0
      ? undefined
      : snapshotIn(await execute(access, request, limits));
  if (snapshot instanceof KvError) throw snapshot;
  const atMs = snapshot?.nowMs ?? clock.wallMs();
  const states = added.map((key, at) => {
    const state = snapshot?.entries[at];
    return { key, atMs, found: state?.found ?? false, version: state?.version };
  });
  return { namespace, keys: [...known, ...states] };
}
