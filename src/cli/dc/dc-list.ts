import { countIn } from '../../core/metadata/replication.js';
import { dcsNeedingLink } from '../../core/rebalance/link-need.js';
import type { NamespaceView } from '../../core/views/namespace-views.js';
import type { NodeView } from '../../core/views/node-views.js';
import { compareNames } from '../../stdx/compare-names.js';
import { formatKnownSize, UNKNOWN } from '../../stdx/figures.js';
import { namesText } from '../../stdx/wording.js';
import { adviceLines, document } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { renderTable, rightColumn, type Column } from '../output/table.js';

/** One row of `kv dc list`. */
interface DcView {
  readonly name: string;
  /** `joining` and `leaving` apply to all its nodes. An `empty` one is only named by a namespace. */
  readonly state: 'up' | 'degraded' | 'down' | 'joining' | 'leaving' | 'empty';
  readonly nodes: number;
  readonly up: number;
  readonly racks: number;
  readonly voters: number;
  /** The bytes on the nodes that responded; undefined if none did. */
  readonly loadBytes: number | undefined;
  /** The namespaces that have replicas there. */
  readonly namespaces: readonly string[];
  /** The serial namespaces whose home it is. */
  readonly homes: readonly string[];
  /** The namespaces whose replicas there depend on another data centre for the default level. */
  readonly needsLink: readonly string[];
}

type Member = Pick<NodeView, 'dc' | 'rack' | 'membership' | 'liveness' | 'voter' | 'report'>;

/** Returns every data centre that has a node, or that a namespace names. */
export function dcViews(
  nodes: readonly Member[],
  namespaces: readonly NamespaceView[],
): readonly DcView[] {
  const members = nodes.filter(({ membership }) => membership !== 'removed');
  const named = namespaces.flatMap(({ replication }) => Object.keys(replication ?? {}));
  const namesWhere = (matches: (namespace: NamespaceView) => boolean): readonly string[] =>
    namespaces.filter(matches).map(({ name }) => name);
  return [...new Set([...members.map(({ dc }) => dc), ...named])].sort(compareNames).map((name) => {
    const own = members.filter(({ dc }) => dc === name);
    const loads = own.flatMap(({ report }) => report?.loadBytes ?? []);
    const up = own.filter(({ liveness }) => liveness === 'up').length;
    return {
      name,
      state: stateOf(own, up),
      nodes: own.length,
      up,
      racks: new Set(own.map(({ rack }) => rack)).size,
      voters: own.filter(({ voter }) => voter).length,
      loadBytes: loads.length === 0 ? undefined : loads.reduce((sum, bytes) => sum + bytes),
      namespaces: namesWhere(({ copies }) => countIn(copies, name) > 0),
      homes: namesWhere(({ home }) => home === name),
      needsLink: namesWhere((namespace) => dcsNeedingLink(namespace).includes(name)),
    };
  });
}

function stateOf(nodes: readonly Member[], up: number): DcView['state'] {
  if (nodes.length === 0) return 'empty';
  if (up === 0) return 'down';
  const all = (['joining', 'leaving'] as const).find((state) =>
    nodes.every(({ membership }) => membership === state),
  );
  return all ?? (up === nodes.length ? 'up' : 'degraded');
}

const NEXT: Readonly<Partial<Record<DcView['state'], (dc: string) => string>>> = {
  joining: (dc) => `kv dc add ${dc} --dry-run`,
  empty: (dc) => `kv dc retire ${dc} --dry-run`,
  down: () => 'kv status',
};

/** Renders one row per data centre. */
export function renderDcs(dcs: readonly DcView[], options: RenderOptions): string {
  const listed = (names: readonly string[]): string =>
    namesText(names, { max: options.wide ? Infinity : 3, separator: ',' }) || UNKNOWN;
  const columns: readonly Column<DcView>[] = [
    { title: 'DC', cell: ({ name }) => name },
    {
      title: 'STATE',
      cell: ({ state }) => state,
      role: ({ state }) => (state === 'up' ? 'ok' : state === 'down' ? 'bad' : 'warn'),
    },
    rightColumn('UP', ({ up, nodes }) => `${up}/${nodes}`),
    { ...rightColumn<DcView>('RACKS', ({ racks }) => String(racks)), drop: 3 },
    rightColumn('VOTERS', ({ voters }) => String(voters)),
    { ...rightColumn<DcView>('LOAD', ({ loadBytes }) => formatKnownSize(loadBytes)), drop: 2 },
    rightColumn('NAMESPACES', ({ namespaces }) => String(namespaces.length)),
    { title: 'HOME OF', cell: ({ homes }) => listed(homes), drop: 1 },
    { title: 'NEEDS THE LINK FOR', cell: ({ needsLink }) => listed(needsLink) },
  ];
  const next = new Set(dcs.flatMap(({ name, state }) => NEXT[state]?.(name) ?? []));
  const advice = options.header ? adviceLines([...next], options) : [];
  return document([
    ...renderTable(columns, dcs, options),
    ...(advice.length > 0 ? ['', ...advice] : []),
  ]);
}
