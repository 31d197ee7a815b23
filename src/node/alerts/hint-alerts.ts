import type { NodeId } from '../../core/metadata/cluster-metadata.js';
import type { HintReport } from '../../core/views/hint-views.js';
import type { NodeReport, NodeView } from '../../core/views/node-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { countOf, namesText } from '../../stdx/wording.js';

/** The report fields that the hint alerts use. */
type HolderReport = Pick<NodeReport, 'name' | 'hints' | 'repairMarkedSlots'>;

/** The hints that one node stores for one target. */
type HeldHints = HintReport & { readonly holder: string };

/** Groups the reported hints by the id of their target. */
export function heldByTarget(reports: readonly HolderReport[]): ReadonlyMap<NodeId, HeldHints[]> {
  const held = new Map<NodeId, HeldHints[]>();
  for (const { name, hints } of reports)
    for (const one of hints) held.getOrInsert(one.target, []).push({ holder: name, ...one });
  return held;
}

/**
 * Describes which nodes store hints for a down node, and for how long. Returns an empty string if
 * there are none.
 */
export function hintText(held: readonly HeldHints[]): string {
  if (held.length === 0) return '';
  const leftMs = Math.min(...held.map(({ windowLeftMs }) => windowLeftMs));
  const names = namesText([...new Set(held.map(({ holder }) => holder))]);
  return `; missed writes are stored as hints on ${names} for another ${formatDuration(leftMs)}; after that, automatic repair delivers them`;
}

/** Alerts on paused hints, which are easy to forget, and on dirty slots left by dropped hints. */
export function hintAlerts(
  reports: readonly HolderReport[],
  nodes: readonly Pick<NodeView, 'nodeId' | 'name'>[],
): readonly AlertView[] {
  const held = heldByTarget(reports);
  return [
    ...nodes.flatMap(({ nodeId, name }) => pausedAlerts(name, held.get(nodeId) ?? [])),
    ...reports.flatMap((report) => markAlerts(report)),
  ];
}

function pausedAlerts(name: string, held: readonly HeldHints[]): readonly AlertView[] {
  const paused = held.filter(({ state }) => state === 'paused');
  if (paused.length === 0) return [];
  const count = paused.reduce((sum, one) => sum + one.count, 0);
  const leftMs = Math.min(...paused.map(({ windowLeftMs }) => windowLeftMs));
  const holders = namesText(paused.map(({ holder }) => holder));
  const message = `${count} hints for it are paused on ${holders} and expire in ${formatDuration(leftMs)}`;
  return [
    {
      severity: 'warn',
      code: 'KV_HINTS_PAUSED',
      node: name,
      message,
      hints: [`kv hints resume ${name}`],
    },
  ];
}

function markAlerts({ name, repairMarkedSlots: slots }: HolderReport): readonly AlertView[] {
  if (slots === 0) return [];
  const message = `has ${countOf(slots, 'repair mark')} because hints were dropped; repair starts automatically when all owners are up`;
  const hints = ['kv hints list', 'kv repair'];
  return [{ severity: 'warn', code: 'KV_REPAIR_MARKED', node: name, message, hints }];
}
