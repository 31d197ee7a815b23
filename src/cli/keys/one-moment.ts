import { Flags } from '@oclif/core';
import type { KvClient } from '../../client/client.js';
import type { Snapshot } from '../../client/snapshot.js';
import { canonicalLevel } from '../../core/consistency-level.js';
import { expected } from '../../core/errors.js';
import { isAvailable } from '../../core/features.js';
import { levelRefusal } from '../../core/mode-rules.js';
import type { DescribeView } from '../../core/views/describe-views.js';
import type { ClientCommand } from '../client-command.js';

/** Far below the default lease. A shorter lease lasts only while the command reads. */
const RENEW_MS = 5_000;

export const snapshotTokenFlag = Flags.custom({
  helpValue: 'TOKEN',
  summary: 'read the snapshot that `kv snapshot open` printed',
});

type SnapshotUser = Pick<ClientCommand, 'beforeClose' | 'warnOnce'>;

/** Where a command reads. With a token, it joins that snapshot. */
interface Reading {
  readonly client: KvClient;
  readonly namespace: string;
  readonly signal?: AbortSignal | undefined;
  readonly token?: string | undefined;
  /** A snapshot needs no level, but a wrong one is refused as in any other read. */
  readonly level?: string | undefined;
}

export function hasSnapshots({ formats }: DescribeView): boolean {
  return isAvailable({ finishedFormat: formats?.metadataInUse }, 'snapshots');
}

/** Whether a command can read a namespace at one moment. Warns if it is serial, but cannot. @throws KvError */
export async function offersMoment(
  command: SnapshotUser,
  { client, namespace, keyByKeyFlag }: Reading & { readonly keyByKeyFlag?: string | undefined },
): Promise<boolean> {
  const described = await client.describe();
  if (described.namespaces.find(({ name }) => name === namespace)?.mode !== 'serial') return false;
  if (hasSnapshots(described) && keyByKeyFlag === undefined) return true;
  const cause = hasSnapshots(described)
    ? `${keyByKeyFlag} reads each key by itself`
    : `namespace ${namespace} has no snapshots until the cluster's upgrade is finished`;
  const message = `${cause}, so this is not one moment, and may show part of a transaction`;
  command.warnOnce({ code: 'KV_NO_SNAPSHOT', message });
  return false;
}

/** Opens or joins a snapshot, and keeps it until the command's client closes. @throws KvError */
export async function holdSnapshot(
  command: SnapshotUser,
  { client, level = 'serial', ...options }: Reading,
): Promise<Snapshot> {
  const snapshot = await client.snapshot(options);
  // The reader of the output may be slow. If the snapshot has ended, the next read says why.
  const renewing = setInterval(() => void snapshot.renew().catch(expected), RENEW_MS).unref();
  command.beforeClose(() => {
    clearInterval(renewing);
    return snapshot.close();
  });
  const named = canonicalLevel(level);
  const refusal = levelRefusal({ name: options.namespace, mode: 'serial' }, named);
  if (refusal !== undefined && named !== 'local-serial') throw refusal;
  return snapshot;
}
