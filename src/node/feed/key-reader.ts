import { KvError } from '../../core/errors.js';
import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import type { KeyChange } from '../../core/feed/feed-messages.js';
import type { Namespace, NodeId } from '../../core/metadata/cluster-metadata.js';
import type { ClientResult } from '../../core/operations.js';
import { quoteBytes } from '../../core/quote-bytes.js';
import { isCountedByCentre } from '../../core/rebalance/owner-quorums.js';
import { SCAN_LIMITS } from '../../core/scan/scan-limits.js';
import { oversizedError } from '../../core/siblings/oversized-set.js';
import { within } from '../../env/within.js';
import { ReadOperation, type ReadResult } from '../coordinator/read.js';
import { joinedView } from '../joined-view.js';
import type { OperationContext } from '../routing/operation-context.js';
import type { SerialCoordinator } from '../serial/serial-coordinator.js';
import type { ContextParts } from '../services.js';

export interface KeyReaderParts extends ContextParts<'metadata'> {
  readonly context: OperationContext;
  readonly serial: { readonly coordinator: Pick<SerialCoordinator, 'execute'> };
}

/** A key to read, and the replica that reported its change. */
export interface WantedKey {
  readonly key: Uint8Array;
  readonly token: number;
  readonly reporter: NodeId | undefined;
  /** The size of its value, if a scan has found it. */
  readonly sizeBytes?: number | undefined;
}

/** What a quorum read found. */
export interface KeyState {
  readonly change: KeyChange;
  /** Identifies the record as a note does. Undefined if there is none, and in serial mode. */
  readonly record: { readonly ms: number; readonly checksum: number } | undefined;
  readonly sizeBytes: number;
}

const NO_VALUE = new Uint8Array(0);
/** A wave takes only a few keys whose replica did not tell their size. */
const UNKNOWN_BYTES = SCAN_LIMITS.pageBytes / 8;

/** The level that finds every write which the feed promises, without knowing who has it. */
export function coveringLevel(namespace: Namespace): 'quorum' | 'each-quorum' {
  return isCountedByCentre(namespace) ? 'each-quorum' : 'quorum';
}

/** Asks one replica for the size of each value. A note cannot tell, because the key may have changed since. */
export async function valueSizes(
  { context: { router, clock, hlc }, metadata }: KeyReaderParts,
  namespace: Namespace,
  keys: readonly WantedKey[],
): Promise<readonly number[]> {
  const view = joinedView(metadata);
  const sizes = keys.map(({ sizeBytes }) => sizeBytes ?? UNKNOWN_BYTES);
  const remainingMs = FEED_LIMITS.replyMs / 2;
  const scope = { epoch: view.metadata.epoch, namespace: namespace.id, stamp: hlc.read() };
  const replied = Promise.withResolvers<void>();
  let left = 1;
  for (const [at, { key, token, reporter, sizeBytes }] of keys.entries()) {
    if (sizeBytes !== undefined) continue;
    const alive = view.ownersOf(namespace, token).read.filter((one) => router.isAlive(one));
    const nodeId = alive.find((one) => one === (reporter ?? router.ownId)) ?? alive[0];
    if (nodeId === undefined) continue;
    left += 1;
    const request = { kind: 'read', mode: 'digest', key, ...scope } as const;
    router.send(nodeId, { request, remainingMs }, (reply) => {
      if (reply.kind === 'digest') sizes[at] = reply.digest?.sizeBytes ?? 0;
      if (--left === 0) replied.resolve();
    });
  }
  if (--left > 0) await within(clock, remainingMs, replied.promise);
  return sizes;
}

/**
 * Reads keys at a quorum. Each read includes the reporter, and therefore returns the noted record
 * or a later one, even if its write has not reached the other replicas. A serial read sees every
 * decided record anyway.
 */
export function readKeys(
  { context, serial, metadata }: KeyReaderParts,
  namespace: Namespace,
  keys: readonly WantedKey[],
): Promise<readonly (KeyState | KvError)[]> {
  const startMs = context.clock.monotonicMs();
  const deadlineMs = startMs + FEED_LIMITS.replyMs;
  const states = new Array<KeyState | KvError>(keys.length);
  const isReplica = (token: number, nodeId: NodeId | undefined): boolean =>
    nodeId !== undefined &&
    metadata.current()?.ownersOf(namespace, token).read.includes(nodeId) === true;
  let left = keys.length;
  return new Promise((resolve) => {
    if (left === 0) resolve(states);
    for (const [at, { key, token, reporter }] of keys.entries()) {
      const settle = (state: KeyState | KvError): void => {
        states[at] = state;
        if (--left === 0) resolve(states);
      };
      const { name } = namespace;
      if (namespace.mode === 'serial') {
        const request = { kind: 'get', namespace: name, key, level: '', trace: false } as const;
        serial.coordinator.execute(
          namespace,
          { request, startMs, deadlineMs, trace: undefined },
          (read) => settle(read instanceof KvError ? read : serialStateOf(key, read)),
        );
      } else
        new ReadOperation(context, {
          parameters: {
            namespace: name,
            key,
            level: isReplica(token, reporter) ? 'quorum' : coveringLevel(namespace),
            wantsRecord: true,
            exclude: [],
            include: reporter,
          },
          token,
          deadlineMs,
          trace: undefined,
          done: (read) => settle(read instanceof KvError ? read : stateOf(key, namespace, read)),
        }).start();
    }
  });
}

function stateOf(key: Uint8Array, { id }: Namespace, read: ReadResult): KeyState | KvError {
  const { found, digest, record, siblings, route } = read;
  if (route.namespace.id !== id)
    return new KvError('KV_EPOCH_CHANGED', 'the namespace was dropped');
  const oversized = siblings && oversizedError(record?.encoded);
  if (oversized) return new KvError(oversized.code, `${quoteBytes(key)}: ${oversized.message}`);
  const values = siblings?.values.map(({ value, dot, expiresAtMs }) => ({
    value,
    version: dot,
    expiresAtMs,
  }));
  const newest = found ? (values?.at(-1) ?? record) : undefined;
  return {
    change: {
      key,
      deleted: !found,
      value: newest?.value ?? NO_VALUE,
      version: newest?.version ?? digest?.version,
      expiresAtMs: (newest ?? digest)?.expiresAtMs,
      siblings: found ? values : undefined,
      context: siblings?.context,
    },
    record: digest && { ms: digest.version.ms, checksum: digest.checksum },
    sizeBytes: key.length + (record?.encodedBytes ?? 0),
  };
}

function serialStateOf(key: Uint8Array, read: ClientResult): KeyState | KvError {
  if (read.kind !== 'read') return new KvError('KV_INTERNAL', 'a read returned a write result');
  const { found, value = NO_VALUE, version, expiresAtMs } = read;
  const change = { key, deleted: !found, value, version, expiresAtMs };
  return { change, record: undefined, sizeBytes: key.length + value.length };
}
