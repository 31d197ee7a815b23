import type { IdsQuery } from '../../core/backup/restore-calls.js';
import { expected, KvError } from '../../core/errors.js';
import { shareBounds } from '../../core/feed/feed-cursor.js';
import { SLOT_SIZE } from '../../core/ring/token.js';
import { eachAtOnce } from '../../stdx/at-once.js';
import { RestoreWriter, type RestoreEnv } from '../restore/restore-writer.js';
import type { MirrorPair } from './loop-guard.js';
import type { MirrorSide } from './mirror-side.js';

/** The parts of the ring that are copied at once. */
const PARTS = 8;
/** A page waits for the transactions of its range to end. */
const LIST_MS = 20_000;
const ALONE = { worker: 1, workers: 1, job: 0, jobs: 1 };

type Random = RestoreEnv['random'];

/**
 * Copies the ids of a serial namespace, so that a write which has applied in the source does not apply
 * again in the target. An id holds in the whole namespace, so the prefix does not limit them.
 * Returns whether there were any. @throws KvError
 */
export async function copyIds(pair: MirrorPair, random: Random): Promise<boolean> {
  const { source, target, worker } = pair;
  if (source.view.mode !== 'serial' || target.view.mode !== 'serial') return false;
  const header = {
    clusterId: target.cluster.clusterId,
    namespaceId: target.view.id,
    // It dates only records, and these batches have none.
    version: { ms: Math.floor(target.nowMs()), logical: 0, writerHi: 0, writerLo: 0 },
  };
  const reader = callsOf(source, random);
  const writer = callsOf(target, random);
  let hasIds = false;
  async function* idsOf(part: IdsQuery): AsyncGenerator<Uint8Array> {
    for (let query = part; query.fromSlot < query.toSlot;) {
      const asked = query;
      const { ids, ...next } = await reader.call((calls) => calls.listIds(asked, LIST_MS));
      hasIds ||= ids.length > 0;
      yield* ids;
      query = { ...query, ...next };
    }
  }
  try {
    const parts = partsOf(source.view.name, worker);
    await eachAtOnce(parts, PARTS, (part) => writer.writeIds(header, idsOf(part)));
  } catch (error) {
    if (source.options.signal.aborted) throw error;
    explain(expected(error), pair);
  }
  return hasIds;
}

function callsOf(
  { options: { client, clock, signal } }: MirrorSide,
  random: Random,
): RestoreWriter {
  return new RestoreWriter({ clients: [client], clock, random, signal }, ALONE);
}

/** Divides a worker's share of the ring. */
function partsOf(namespace: string, worker: MirrorPair['worker']): readonly IdsQuery[] {
  const { index = 1, count = 1 } = worker ?? {};
  return Array.from({ length: PARTS }, (_, at) => {
    const { fromToken, toToken } = shareBounds((index - 1) * PARTS + at + 1, count * PARTS);
    const fromSlot = Math.floor(fromToken / SLOT_SIZE);
    const toSlot = Math.floor(toToken / SLOT_SIZE);
    return { namespace, fromSlot, toSlot, after: new Uint8Array(0) };
  });
}

/** A source of an earlier release cannot say whether it has ids, so that is only a warning. */
function explain(cause: KvError, { source, target, warn }: MirrorPair): void {
  const risk = `the ids of serial writes were not copied, so a retry can apply again in ${target.title}`;
  if (cause.reason === 'missing-method') {
    const message = `${risk}: upgrade the nodes of ${source.title}, and repeat the command`;
    warn({ code: 'KV_COPY_DIFFERS', message });
    return;
  }
  const way = cause.code === 'KV_FORBIDDEN' ? ' as an admin of the target' : '';
  const message = `${cause.message}; the keys were copied, but ${risk}: repeat the command${way}, or do without them with --no-ids`;
  throw new KvError(cause.code, message, { hints: cause.hints, cause });
}
