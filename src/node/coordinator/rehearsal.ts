import { LIMITS } from '../../core/limits.js';
import type { DataRequest } from '../../core/messages.js';
import { memberOf } from '../../core/metadata/member-of.js';
import type { OperationContext } from '../routing/operation-context.js';
import { ReadOperation } from './read.js';

/** V8 compiles most of the read path within this many reads. */
const READS = 2_000;

type Written = Pick<DataRequest, 'namespace' | 'key'>;

/**
 * Runs a joining node's read path before anyone waits for it. Such a node gets the clients' writes long
 * before their reads, so it reads some of those keys again, one at a time, and drops the results.
 * Returns the listener for those writes, which returns false once it needs no more.
 */
export function rehearseReads(context: OperationContext): (write: Written) => boolean {
  let [reads, isReading] = [0, false];
  let last: Written | undefined;
  return ({ namespace, key }) => {
    const state = context.metadata.current()?.metadata;
    if (state === undefined || isReading) return true;
    if (memberOf(state, context.router.ownId)?.state !== 'joining') return false;
    // The newest write is not stored yet.
    const earlier = last;
    last = { namespace, key: new Uint8Array(key) };
    if (earlier === undefined) return true;
    isReading = true;
    read(context, { wantsValues: reads % 2 === 0, ...earlier }, () => (isReading = false));
    return ++reads < READS;
  };
}

/** Reads a key as a replica, and also as a coordinator unless that might compete with a ballot. */
function read(
  context: OperationContext,
  { namespace, key, wantsValues }: Written & { readonly wantsValues: boolean },
  done: () => void,
): void {
  const { router, metadata, hlc, clock } = context;
  const { epoch = 0, namespaces = [] } = metadata.current()?.metadata ?? {};
  const { name = '', mode } = namespaces.find(({ id }) => id === namespace) ?? {};
  const remainingMs = LIMITS.requestMs;
  if (mode === 'serial') {
    const body = { kind: 'inspect', keys: [key], wantsValues, range: undefined } as const;
    const request = { kind: 'serial', epoch, namespace, key, body } as const;
    router.send(router.ownId, { request, remainingMs }, done);
    return;
  }
  const request: DataRequest = {
    kind: 'read',
    epoch,
    namespace,
    key,
    mode: wantsValues ? 'value' : 'digest',
    stamp: hlc.read(),
    skipsCache: undefined,
    expiredMs: undefined,
    needsOne: undefined,
  };
  router.send(router.ownId, { request, remainingMs }, () => undefined);
  new ReadOperation(context, {
    parameters: { namespace: name, key, level: 'local-one', wantsRecord: true, exclude: [] },
    token: undefined,
    deadlineMs: clock.monotonicMs() + remainingMs,
    trace: undefined,
    done,
  }).start();
}
