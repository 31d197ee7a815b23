import type { KvClient } from '../../client/client.js';
import { badUsage, expected, KvError } from '../../core/errors.js';
import type { NamespaceView } from '../../core/views/namespace-views.js';
import type { Clock } from '../../env/clock.js';
import { pause } from '../../env/pause.js';
import { formatSize } from '../../stdx/size.js';

type Copies = NamespaceView['copies'];

const DISK_CHECK_MS = 5_000;
/** The share of the free space that a run may take. A full disk would refuse other writes too. */
const MAX_DISK_SHARE = 0.8;

/** Whether a read at `level` sees every write that was acknowledged at that level. */
export function promisesFresh(level: string, copies: Copies, staysInDc: boolean): boolean {
  const counts = Object.values(copies);
  if (level === 'local-quorum') return staysInDc || counts.length === 1;
  const required = { any: 0, one: 1, 'local-one': 1, two: 2, three: 3 }[level] ?? Infinity;
  return 2 * required > counts.reduce((sum, count) => sum + count, 0);
}

/** Drops a namespace through each client in turn. Returns the last error if it may still exist. */
export async function dropNamespace(
  name: string,
  clients: readonly KvClient[],
): Promise<KvError | undefined> {
  let failure;
  for (const client of clients) {
    failure = await client
      .askAny((node, ms) => node.changeNamespace({ action: 'drop', name }, ms))
      .then(() => undefined, expected);
    if (failure === undefined || failure.code === 'KV_NAMESPACE_UNKNOWN') return undefined;
  }
  return failure;
}

/** The free space above the reserve, for each node that reports it. */
type FreeSpace = ReadonlyMap<string, { readonly dc: string; readonly bytes: number }>;

export async function freeSpace(client: KvClient): Promise<FreeSpace> {
  const free = new Map<string, { dc: string; bytes: number }>();
  for (const { name, dc, report } of (await client.status({ complete: false })).nodes) {
    const { diskFreeBytes: bytes, diskReserveBytes: reserve = 0 } = report ?? {};
    if (bytes !== undefined) free.set(name, { dc, bytes: Math.max(0, bytes - reserve) });
  }
  return free;
}

/** @throws KvError KV_USAGE unless each data centre has room for its copies of the data */
export function checkFits(dataBytes: number, copies: Copies, free: FreeSpace): void {
  for (const [dc, count] of Object.entries(copies)) {
    const nodes = [...free.values()].filter((node) => node.dc === dc);
    const room = MAX_DISK_SHARE * nodes.reduce((sum, { bytes }) => sum + bytes, 0);
    const needed = dataBytes * Math.min(count, nodes.length);
    if (needed <= room) continue;
    const sizes = `need ${formatSize(needed)} in ${dc}, which can spare ${formatSize(room)}`;
    throw badUsage(`the replicas ${sizes}: lower --keys or --value-size`);
  }
}

/** Aborts `stop` before a disk fills up, as it may if nodes share it or the data grows. */
export async function watchDisks(
  before: FreeSpace,
  read: () => Promise<FreeSpace>,
  { clock, stop }: { readonly clock: Clock; readonly stop: AbortController },
): Promise<void> {
  for (;;) {
    await pause(clock, DISK_CHECK_MS, stop.signal);
    if (stop.signal.aborted) return;
    // The load itself reports a cluster that does not respond.
    const now = await read().catch(expected);
    for (const [name, { bytes }] of now instanceof KvError ? [] : now) {
      if (bytes >= (1 - MAX_DISK_SHARE) * (before.get(name)?.bytes ?? 0)) continue;
      const message = `stopped because ${name} has only ${formatSize(bytes)} left: lower --keys, --value-size or --duration`;
      stop.abort(new KvError('KV_DISK_FULL', message));
    }
  }
}
