import { parseVersion } from '../../core/version/version.js';
import { heldCopy, type OwnersView, type OwnerView } from '../../core/views/ring-views.js';
import { clipText } from '../../host/text-width.js';
import { hex32, utf8DecodeStrict } from '../../stdx/bytes.js';
import { formatDuration } from '../../stdx/duration.js';
import { UNKNOWN } from '../../stdx/figures.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { formatSize } from '../../stdx/size.js';
import { modeText } from '../namespace/render-namespaces.js';
import { stateRole, stateText } from '../node/render-node-state.js';
import { adviceLines, document, flow } from '../output/lines.js';
import { tableWidth, type RenderOptions } from '../output/render-options.js';
import { cleanText, keyCommand, showKey } from '../output/show-key.js';
import { renderTable, type Column } from '../output/table.js';

const RING_SIZE = 0x1_0000_0000;

/** Renders a key's replicas, the record on each, and whether a quorum is reachable. */
export function renderOwners(
  view: OwnersView,
  options: { readonly offline: boolean },
  renderOptions: RenderOptions,
): string {
  const inNamespace = view.namespace === 'default' ? [] : [`-n ${shellQuote(view.namespace)}`];
  const get = keyCommand('kv get', view.key, { flags: [...inNamespace, '--trace'] });
  return document([
    ...headLines(view, renderOptions),
    '',
    ...renderTable(ownerColumns(view, options.offline), view.replicas, renderOptions),
    ...adviceLines([get, 'kv ring show'], renderOptions),
  ]);
}

function headLines(view: OwnersView, options: RenderOptions): readonly string[] {
  const { width, paint } = options;
  const { namespace, key, token, range, quorum, alive, replicas, home } = view;
  const encoding = utf8DecodeStrict(key) === undefined ? 'binary' : 'utf8';
  const reached = alive >= quorum;
  const verdict = paint(reached ? 'ok' : 'bad', reached ? 'reachable' : 'not reachable');
  return [
    ...flow(
      [
        `key    ${clipText(showKey(key, options), tableWidth(options) - 24)} (${key.length} B ${encoding})`,
        ...(namespace === 'default' ? [] : [`namespace ${cleanText(namespace)}`]),
        view.mode === undefined ? '' : `mode ${modeText(view)}`,
        `token 0x${hex32(token)} (at ${((100 * token) / RING_SIZE).toFixed(1)}% of the ring)`,
      ],
      width,
      '    ',
    ),
    ...flow(
      [
        `range  [0x${hex32(range.start)}, 0x${hex32(range.end)})`,
        `quorum ${quorum} ${home === undefined ? `of ${replicas.length}` : `in ${cleanText(home)}`}: ${verdict}`,
        `view of ${view.viewedFrom}`,
      ],
      width,
    ),
  ];
}

function ownerColumns(
  { replicas, atMs, mode }: OwnersView,
  offline: boolean,
): readonly Column<OwnerView>[] {
  const newest = newestVersion(replicas);
  const racks = new Set(replicas.map(({ rack }) => rack)).size > 1;
  const columns: readonly Column<OwnerView>[] = [
    { title: '#', cell: (one) => String(replicas.indexOf(one) + 1) },
    { title: 'ROLE', cell: ({ role }) => role, drop: 2 },
    { title: 'NODE', cell: ({ node }) => node },
    { title: 'RACK', cell: ({ rack }) => rack, drop: 3, wide: !racks },
    {
      title: 'STATE',
      cell: ({ state, forMs }) => stateText(state, forMs),
      role: ({ state }) => stateRole(state),
    },
  ];
  if (offline) return columns;
  return [
    ...columns,
    { title: 'COPY', cell: (one) => copyText(one, atMs), role: copyRole },
    mode === 'siblings'
      ? { title: 'SIBLINGS', cell: (one) => setText(one, replicas) }
      : { title: 'VERSION', cell: (one) => versionText(one, newest) },
    { title: 'WRITTEN', cell: writtenText, drop: 1 },
    ...(replicas.some(({ expiresAtMs }) => expiresAtMs !== undefined)
      ? [
          {
            title: mode === 'siblings' ? 'FIRST EXPIRY' : 'EXPIRES',
            cell: (one: OwnerView) => expiryText(one, atMs),
          },
        ]
      : []),
    { title: 'FULL VERSION', cell: ({ version }) => version ?? UNKNOWN, wide: true },
    { title: 'ERROR', cell: ({ error }) => error?.message ?? UNKNOWN, wide: true },
  ];
}

function copyText(owner: OwnerView, atMs: number): string {
  const copy = heldCopy(owner, atMs);
  const { sizeBytes } = owner;
  return copy === 'present' && sizeBytes !== undefined ? formatSize(sizeBytes) : copy;
}

/** Formats the time until or since a record's expiry. */
function expiryText({ expiresAtMs }: OwnerView, atMs: number): string {
  if (expiresAtMs === undefined) return UNKNOWN;
  const leftMs = expiresAtMs - atMs;
  return leftMs > 0 ? `in ${formatDuration(leftMs)}` : `${formatDuration(-leftMs)} ago`;
}

function copyRole({ copy }: OwnerView): 'bad' | 'warn' | undefined {
  if (copy === 'corrupt') return 'bad';
  return copy === 'unknown' ? 'warn' : undefined;
}

/** Version strings sort in version order. */
function newestVersion(replicas: readonly OwnerView[]): string | undefined {
  return replicas
    .flatMap(({ version }) => version ?? [])
    .sort()
    .at(-1);
}

/** Shows only whether a replica is current, because full versions are long. */
function versionText({ version }: OwnerView, newest: string | undefined): string {
  if (version === undefined) return UNKNOWN;
  return version === newest ? 'newest' : 'older';
}

/** Sets of siblings have no order, so this only shows which replicas agree. */
function setText({ setChecksum }: OwnerView, replicas: readonly OwnerView[]): string {
  if (setChecksum === undefined) return UNKNOWN;
  const sets = [...new Set(replicas.flatMap((one) => one.setChecksum ?? []))];
  return sets.length === 1 ? 'same set' : `differs (set ${sets.indexOf(setChecksum) + 1})`;
}

function writtenText({ version }: OwnerView): string {
  const stamp = version === undefined ? undefined : parseVersion(version);
  if (stamp === undefined) return UNKNOWN;
  const at = new Date(stamp.ms).toISOString().replace('T', ' ');
  return stamp.logical === 0 ? at : `${at}+${stamp.logical}`;
}
