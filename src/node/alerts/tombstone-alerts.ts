import { unfinishedRestore } from '../../core/backup/restore-state.js';
import type { ClusterMetadata, Namespace } from '../../core/metadata/cluster-metadata.js';
import { graceOf, isGraceOverruled, purgeAges } from '../../core/repair/cut-offs.js';
import { purgePolicyOf } from '../../core/repair/purge-policy.js';
import { isLate } from '../../core/repair/oldest-repair.js';
import { storedBytes } from '../../core/ring/bytes-of-ring.js';
import type { NodeReport, NodeView } from '../../core/views/node-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import { tombstonesText, type TombstoneUsage } from '../../core/views/usage-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatSize } from '../../stdx/size.js';
import { countOf, namesText } from '../../stdx/wording.js';

/** The share of a disk above which tombstones matter, if they also outweigh the live data. */
const DISK_SHARE = 0.1;

type Node = Pick<NodeView, 'name' | 'liveness'> & { readonly report?: Report | undefined };
type Report = Pick<
  NodeReport,
  | 'name'
  | 'usage'
  | 'writesRefused'
  | 'diskBytes'
  | 'diskFreeBytes'
  | 'repairOldestAgeMs'
  | 'repairCycleMs'
>;

/** What keeps tombstones, what to do about it, and the command that helps. */
interface PurgeObstacle {
  readonly name: string;
  readonly remedy: string;
  readonly hint: string;
}

const TURNED_OFF: PurgeObstacle = {
  name: 'early-purge off',
  remedy: 'turn it on',
  hint: 'kv cluster settings --early-purge on',
};

/** Alerts once on all nodes whose tombstones pile up, and describes the one that has most. */
export function tombstoneAlerts(
  metadata: Pick<ClusterMetadata, 'settings' | 'plan' | 'namespaces'>,
  nodes: readonly Node[],
  atMs: number,
): readonly AlertView[] {
  const [pile, ...others] = nodes
    .flatMap(({ report }) => (report && pileOf(report)) ?? [])
    .sort((a, b) => b.bytes - a.bytes);
  if (pile === undefined) return [];
  const { report, bytes, liveBytes } = pile;
  const [most] = (report.usage?.namespaces ?? []).toSorted(
    (a, b) => (b.tombstones?.bytes ?? 0) - (a.tombstones?.bytes ?? 0),
  );
  const namespace = metadata.namespaces.find(({ name }) => name === most?.name);
  if (namespace === undefined || most?.tombstones === undefined) return [];
  const obstacle =
    faultOf(report, nodes) ?? purgeObstacle(metadata, namespace, { atMs, ...most.tombstones });
  const also =
    others.length === 0 ? '' : `; the same holds for ${countOf(others.length, 'more node')}`;
  const message = `tombstones take ${formatSize(bytes)} beside ${formatSize(liveBytes)} of live data, most in namespace ${namespace.name} (${tombstonesText(most.tombstones)}); held back by ${obstacle.name}: ${obstacle.remedy}${also}`;
  const hints = [obstacle.hint, `kv storage tombstones --node ${report.name}`];
  return [{ severity: 'warn', code: 'KV_TOMBSTONES_PILE_UP', node: report.name, message, hints }];
}

function pileOf(report: Report): { report: Report; bytes: number; liveBytes: number } | undefined {
  const { usage, diskBytes = 0, diskFreeBytes = Infinity } = report;
  let bytes = 0;
  let liveBytes = 0;
  for (const one of usage?.namespaces ?? []) {
    bytes += one.tombstones?.bytes ?? 0;
    liveBytes += storedBytes(one);
  }
  const maxBytes = Math.max(liveBytes, DISK_SHARE * (diskBytes + diskFreeBytes));
  return bytes > maxBytes ? { report, bytes, liveBytes } : undefined;
}

/** A purge needs a repair among all owners, so no setting helps while that cannot run. */
function faultOf(report: Report, nodes: readonly Node[]): PurgeObstacle | undefined {
  const down = nodes.filter(({ liveness }) => liveness === 'down').map(({ name }) => name);
  if (down.length > 0)
    return {
      name: `${namesText(down)} not up`,
      remedy: 'a purge needs all owners',
      hint: `kv node show ${down[0]}`,
    };
  const full = nodes.filter((one) => one.report?.writesRefused).map(({ name }) => name);
  if (full.length > 0)
    return {
      name: `${namesText(full)} full`,
      remedy: 'make room there, because no purge passes a write that an owner lacks',
      hint: `kv storage show --node ${full[0]}`,
    };
  const { repairOldestAgeMs: ageMs, repairCycleMs: cycleMs } = report;
  if (ageMs === undefined || !isLate({ ageMs, cycleMs })) return undefined;
  return { name: 'late repair', remedy: 'run one', hint: `kv repair --node ${report.name}` };
}

/** Returns what keeps most of a namespace's tombstones while all its owners are up. */
function purgeObstacle(
  { settings, plan }: Pick<ClusterMetadata, 'settings' | 'plan'>,
  namespace: Namespace,
  { expired, deletes, atMs }: Omit<TombstoneUsage, 'bytes'> & { readonly atMs: number },
): PurgeObstacle {
  const { deletedMs } = purgeAges(settings, namespace);
  const { mode, changesMs, cancelledRestoreMs = -Infinity } = namespace;
  if (unfinishedRestore(namespace) !== undefined) return job('unfinished restore');
  if (isGraceOverruled(settings, namespace)) return TURNED_OFF;
  if (changesMs !== undefined && changesMs > graceOf(settings, namespace))
    return {
      name: `change feed ${formatDuration(changesMs)}`,
      remedy: "shorten the namespace's --changes",
      hint: 'kv help namespace alter',
    };
  if (deletes >= expired || mode === 'siblings' || changesMs !== undefined)
    return {
      name: `grace period ${formatDuration(graceOf(settings, namespace))}`,
      remedy: "shorten the namespace's --tombstone-grace",
      hint: 'kv help namespace alter',
    };
  if (!purgePolicyOf(settings).isEarly) return TURNED_OFF;
  if (atMs - cancelledRestoreMs < deletedMs)
    return { name: 'cancelled restore', remedy: 'wait for the grace period', hint: 'kv events' };
  if (plan !== undefined) return job('running plan');
  const name = `hint window ${formatDuration(settings.hintWindowMs)}`;
  return { name, remedy: 'shorten it, or add disk space', hint: 'kv cluster settings' };
}

function job(name: string): PurgeObstacle {
  return { name, remedy: 'let it finish', hint: 'kv job list' };
}
