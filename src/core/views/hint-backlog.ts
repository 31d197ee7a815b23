import type { HintReport } from './hint-views.js';
import type { NodeView } from './node-views.js';
import type { StatusView } from './status-views.js';

/** One holder's hints for a target, with the holder's name. */
interface HolderView extends Omit<HintReport, 'target'> {
  readonly node: string;
}

/** The hints for one target, across all holders. */
export interface TargetHints {
  readonly target: string;
  readonly nodeId: string;
  /** `removed` if the target is no longer a member; its hints then go to its successors. */
  readonly targetState: NodeView['state'] | 'removed';
  readonly count: number;
  readonly bytes: number;
  readonly oldestAgeMs: number;
  /** The shortest remaining hint window among the holders. */
  readonly windowLeftMs: number;
  readonly bytesPerSecond: number;
  /** `replaying` if any holder is replaying, `paused` if all are paused. */
  readonly state: HintReport['state'];
  readonly holders: readonly HolderView[];
}

/** Caches `hintsByTarget`, which the dashboard calls several times for each frame. */
const backlogs = new WeakMap<readonly NodeView[], readonly TargetHints[]>();

/** Groups the reported hints by target, largest backlog first. */
export function hintsByTarget({ nodes }: Pick<StatusView, 'nodes'>): readonly TargetHints[] {
  return backlogs.getOrInsertComputed(nodes, () => backlogOf(nodes));
}

/** Sums the hints that brief reports count but do not list by target. */
export function unlistedHints({
  nodes,
}: Pick<StatusView, 'nodes'>): Pick<TargetHints, 'count' | 'bytes'> {
  return {
    count: nodes.reduce((sum, { report }) => sum + (report?.unlisted?.hints ?? 0), 0),
    bytes: nodes.reduce((sum, { report }) => sum + (report?.unlisted?.hintBytes ?? 0), 0),
  };
}

function backlogOf(nodes: readonly NodeView[]): readonly TargetHints[] {
  const holders = new Map<string, HolderView[]>();
  for (const { name, report } of nodes)
    for (const { target, ...kept } of report?.hints ?? [])
      holders.getOrInsert(target, []).push({ node: name, ...kept });
  const byId = new Map(holders.size === 0 ? [] : nodes.map((node) => [node.nodeId, node]));
  return [...holders]
    .map(([nodeId, held]) => targetOf(nodeId, held, byId.get(nodeId)))
    .sort((a, b) => b.bytes - a.bytes || (a.target < b.target ? -1 : 1));
}

/** Returns why hints must wait for their target, or '' if they can be replayed. */
export function awayState({ nodes }: Pick<StatusView, 'nodes'>, { nodeId }: TargetHints): string {
  const liveness = nodes.find((node) => node.nodeId === nodeId)?.liveness ?? 'up';
  return liveness === 'up' ? '' : liveness;
}

/** Sums the marks of all nodes. One slot can have a mark for each namespace on each node. */
export function repairMarks({ nodes }: Pick<StatusView, 'nodes'>): number {
  return nodes.reduce((sum, { report }) => sum + (report?.repairMarkedSlots ?? 0), 0);
}

function targetOf(
  nodeId: string,
  holders: readonly HolderView[],
  node: NodeView | undefined,
): TargetHints {
  const sum = (pick: (holder: HolderView) => number): number =>
    holders.reduce((all, holder) => all + pick(holder), 0);
  return {
    target: node?.name ?? nodeId,
    nodeId,
    targetState: node?.state ?? 'removed',
    count: sum(({ count }) => count),
    bytes: sum(({ bytes }) => bytes),
    oldestAgeMs: Math.max(...holders.map(({ oldestAgeMs }) => oldestAgeMs)),
    windowLeftMs: Math.min(...holders.map(({ windowLeftMs }) => windowLeftMs)),
    bytesPerSecond: sum(({ bytesPerSecond }) => bytesPerSecond),
    state: stateOf(holders),
    holders,
  };
}

function stateOf(holders: readonly HolderView[]): HintReport['state'] {
  if (holders.some(({ state }) => state === 'replaying')) return 'replaying';
  return holders.every(({ state }) => state === 'paused') ? 'paused' : 'waiting';
}
