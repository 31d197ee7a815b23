import { formatLatency } from '../stdx/figures.js';
import { medianOf } from '../stdx/median.js';
import { fails, namespacesText } from '../core/views/level-views.js';
import { isRefusal } from '../core/views/link-failures.js';
import { centresOf } from '../core/views/locations.js';
import { shownWord, type NodeView } from '../core/views/node-views.js';
import type { StatusView } from '../core/views/status-views.js';
import { lacksFirstVote } from '../core/views/voter-state.js';

/** What operations through the viewed node do. */
export interface Verdict {
  readonly text: string;
  readonly role: 'ok' | 'warn' | 'bad';
}

/** Describes whether missing nodes, missing voters or full disks block writes. Empty if not. */
export function refusedWritesText(view: StatusView): string {
  const { ranges, initialNodes } = view;
  const { readOnly, total } = ranges;
  if (initialNodes !== undefined) return `waiting for ${initialNodes} nodes`;
  if (lacksFirstVote(view)) return 'writes refused';
  if (readOnly === 0) return '';
  return readOnly === total ? 'writes refused' : 'some writes refused';
}

/** Says whether reads and writes through the viewed node work at their default levels. */
export function operationsVerdict(view: StatusView): Verdict {
  if (
    view.alerts.some(({ code, severity }) => code === 'KV_RESTORE_UNFINISHED' && severity === 'bad')
  )
    return { text: 'restoring: reads and writes refused', role: 'bad' };
  const { noQuorum, noQuorumIn, total, readOnly } = view.ranges;
  const defaults = readOnly === 0 ? failingDefaults(view) : '';
  if (noQuorum === 0 && defaults === '') {
    if (lacksFirstVote(view)) return { text: 'reads OK, writes wait for the voters', role: 'bad' };
    const text = refusedWritesText(view) === '' ? 'reads OK writes OK' : 'reads OK';
    return { text, role: 'ok' };
  }
  const isRefused = view.nodes.some(({ link }) => isRefusal(link));
  if (isRefused && view.nodes.some(({ viewing, report }) => viewing && report?.ready === false))
    return { text: `reads and writes fail through ${view.viewedFrom}`, role: 'bad' };
  if (hasLocalQuorum(view)) {
    const dc = view.nodes.find(({ viewing }) => viewing)?.dc ?? '';
    if (defaults === '') return { text: `reads OK writes OK in ${dc} only`, role: 'warn' };
    return { text: `local-quorum OK in ${dc}, ${defaults}`, role: 'bad' };
  }
  if (noQuorum === 0) return { text: defaults, role: 'bad' };
  const where = noQuorum === total ? 'no quorum in any range' : 'no quorum in some ranges';
  const text = noQuorumIn.length === 0 ? where : `${where} of ${namespacesText(noQuorumIn)}`;
  return { text, role: 'bad' };
}

/** Describes the ranges that lack a quorum, or that have one only for reads. */
export function unservedText(view: StatusView): string {
  const { noQuorum, readOnly } = view.ranges;
  if (readOnly > 0 && noQuorum === 0) return `${readOnly} refuse writes`;
  return `${noQuorum} ${noQuorum > 0 && hasLocalQuorum(view) ? 'local only' : 'without quorum'}`;
}

/** Whether there are several data centres, and the viewed one has a quorum of all that it stores. */
function hasLocalQuorum({ nodes, levels }: StatusView): boolean {
  return (
    centresOf(nodes).length > 1 &&
    levels.some(({ working }) => working.includes('local-quorum')) &&
    !levels.some((one) => fails(one, 'local-quorum'))
  );
}

/** Names the default levels that fail, and their namespaces. Empty if there are none. */
function failingDefaults({ levels }: StatusView): string {
  const failing = levels.filter((one) => fails(one, one.defaultLevel));
  const names = [...new Set(failing.map(({ defaultLevel }) => defaultLevel))];
  if (names.length === 0) return '';
  const what = names.length === 1 ? `level ${names.join()} fails` : 'default levels fail';
  if (failing.length === levels.length) return what;
  return `${what} in ${namespacesText(failing.flatMap(({ namespaces }) => namespaces))}`;
}

/**
 * Describes each data centre, with the median round trip from the viewed node. Empty if there is
 * only one.
 */
export function centreVerdicts({ nodes }: Pick<StatusView, 'nodes'>): readonly Verdict[] {
  const centres = centresOf(nodes);
  return centres.length < 2 ? [] : centres.map((one) => centreVerdict(one.name, one.nodes));
}

function centreVerdict(dc: string, nodes: readonly NodeView[]): Verdict {
  const reached = nodes.filter((node) => node.liveness === 'up' && shownWord(node) === node.state);
  if (reached.length === 0) return { text: `${dc} unreachable`, role: 'bad' };
  const times = reached.flatMap(({ roundTripMs }) => roundTripMs ?? []);
  const latency = times.length === 0 ? '' : `, rtt ${formatLatency(medianOf(times))}`;
  const where = nodes.some(({ viewing }) => viewing) ? ', here' : latency;
  const role = reached.length === nodes.length ? 'ok' : 'warn';
  return { text: `${dc} ${reached.length}/${nodes.length} up${where}`, role };
}
