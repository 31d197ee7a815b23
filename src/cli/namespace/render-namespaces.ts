import { restoreText, unfinishedRestore } from '../../core/backup/restore-state.js';
import { FEED_LIMITS } from '../../core/feed/feed-limits.js';
import type { OptionName } from '../../core/metadata/namespace-options.js';
import { formatRateLimit, hasLimits } from '../../core/rate-limit.js';
import type {
  ModeView,
  NamespaceChanged,
  NamespaceView,
} from '../../core/views/namespace-views.js';
import { tombstonesText } from '../../core/views/usage-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { formatCount, UNKNOWN } from '../../stdx/figures.js';
import { formatSize } from '../../stdx/size.js';
import { document, timeText } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { renderTable, type Column } from '../output/table.js';
import type { SizedNamespace, SizedNamespaces } from './namespace-sizes.js';

/** Renders one row per namespace. */
export function renderNamespaces({ namespaces }: SizedNamespaces, options: RenderOptions): string {
  const notes = namespaces
    .flatMap((one) => {
      const restore = unfinishedRestore(one);
      return [
        ...(restore ? [`the restore of ${one.name} is ${restoreText(restore)}`] : []),
        ...(one.partialCopy ? [`the copy in ${one.name} is ${partialText(one.partialCopy)}`] : []),
      ];
    })
    .map((text) => options.paint('warn', cleanText(text)));
  const columns = [...COLUMNS, ...(namespaces.some(hasLimits) ? LIMIT_COLUMNS : [])];
  if (namespaces.some(({ compression }) => compression !== undefined))
    columns.push({ title: 'COMPRESSION', cell: ({ compression = 'none' }) => compression });
  if (namespaces.some(({ changesMs }) => changesMs !== undefined))
    columns.push({
      title: 'CHANGES',
      align: 'right',
      cell: ({ changesMs }) => (changesMs ? formatDuration(changesMs) : 'off'),
    });
  const table = renderTable(columns, namespaces, options);
  return document(notes.length === 0 ? table : [...table, '', ...notes]);
}

const COLUMNS: readonly Column<SizedNamespace>[] = [
  { title: 'NAME', cell: ({ name }) => name },
  { title: 'REPLICATION', cell: replicationText },
  { title: 'REPLICAS', cell: ({ copies }) => countsText(copies) },
  { title: 'TTL', align: 'right', cell: ttlText },
  { title: 'CONSISTENCY', cell: ({ defaultLevel }) => defaultLevel },
  { title: 'MODE', cell: modeText, drop: 1 },
  { title: 'ID', align: 'right', cell: ({ id }) => String(id), drop: 2 },
  { title: 'KEYS', align: 'right', cell: keysText },
  { title: 'SIZE', align: 'right', cell: sizeText },
  {
    title: 'TOMBSTONES',
    align: 'right',
    cell: ({ tombstones }) => (tombstones === undefined ? UNKNOWN : formatSize(tombstones.bytes)),
    wide: true,
  },
];

/** Shown once any namespace has a limit. */
const LIMIT_COLUMNS: readonly Column<SizedNamespace>[] = [
  { title: 'LIMIT', align: 'right', cell: ({ limit }) => formatRateLimit(limit) },
  { title: 'KEY-LIMIT', align: 'right', cell: ({ keyLimit }) => formatRateLimit(keyLimit) },
];

/** Renders a namespace's properties, one per line. */
export function renderNamespace(namespace: SizedNamespace, options: RenderOptions): string {
  const { name, copies, defaultLevel, id, restore, tombstones, partialCopy } = namespace;
  return document([
    options.paint('bold', cleanText(name)),
    `  replication  ${replicationText(namespace)}`,
    `  replicas     ${countsText(copies)}`,
    `  ttl          ${ttlText(namespace)}`,
    `  consistency  ${defaultLevel}`,
    `  mode         ${modeText(namespace)}`,
    `  id           ${id}`,
    ...Object.values(optionLines(namespace)).filter((line) => line !== undefined),
    ...(restore === undefined ? [] : [`  restore      ${cleanText(restoreText(restore))}`]),
    ...(partialCopy ? [`  copy         ${options.paint('warn', partialText(partialCopy))}`] : []),
    ...(namespace.keys === undefined
      ? []
      : [`  keys         ${keysText(namespace)}`, `  size         ${sizeText(namespace)}`]),
    ...(tombstones?.bytes ? [`  tombstones   ${tombstonesText(tombstones)}`] : []),
  ]);
}

/** The options that have no line of their own in `optionLines`. */
type ShownElsewhere = 'defaultTtlMs' | 'defaultLevel' | 'changesBytes';

/** The lines of the options that are shown only while they are set. */
function optionLines(
  namespace: SizedNamespace,
): Record<Exclude<OptionName, ShownElsewhere>, string | undefined> {
  const { compression, changesMs, limit, keyLimit, graceMs } = namespace;
  return {
    graceMs: graceMs === undefined ? undefined : `  grace        ${formatDuration(graceMs)}`,
    compression: compression && `  compression  ${compression}`,
    changesMs: changesMs === undefined ? undefined : `  changes      ${changesText(namespace)}`,
    limit: limit && `  limit        ${formatRateLimit(limit)} per node`,
    keyLimit: keyLimit && `  key limit    ${formatRateLimit(keyLimit)} per node`,
  };
}

/** Renders a namespace change and the resulting settings. */
export function renderNamespaceChanged(
  {
    namespace,
    epoch,
    lines = [],
  }: NamespaceChanged & { readonly lines?: readonly string[] | undefined },
  done: 'created' | 'exists' | 'altered' | 'dropped',
  options: RenderOptions,
): string {
  const name = cleanText(namespace.name);
  const head = done === 'exists' ? `${name} already exists` : `${done} ${name}, epoch ${epoch}`;
  if (done === 'dropped') return document([head]);
  return document([head, ...lines, '']) + renderNamespace(namespace, options);
}

/** `serial, home dc1` */
export function modeText({ mode = 'lww', home }: ModeView): string {
  return cleanText(home === undefined ? mode : `${mode}, home ${home}`);
}

function replicationText({ replication }: NamespaceView): string {
  return replication === undefined ? 'cluster default' : countsText(replication);
}

/** `dc1=3,dc2=2` */
export function countsText(counts: Readonly<Record<string, number>>): string {
  const entries = Object.entries(counts).sort(([a], [b]) => (a < b ? -1 : 1));
  return entries.map(([dc, count]) => `${cleanText(dc)}=${count}`).join(',') || 'none';
}

function ttlText({ defaultTtlMs }: NamespaceView): string {
  return defaultTtlMs === undefined ? 'none' : formatDuration(defaultTtlMs);
}

/** `1d, up to 1.0 GiB on each node; 3.1 MiB in all` */
function changesText({ changesMs = 0, changesBytes, feedBytes }: SizedNamespace): string {
  const max = formatSize(changesBytes ?? FEED_LIMITS.sizeBytes.default);
  const used = feedBytes === undefined ? '' : `; ${formatSize(feedBytes)} in all`;
  return `${formatDuration(changesMs)}, up to ${max} on each node${used}`;
}

function partialText({ markedAtMs }: NonNullable<SizedNamespace['partialCopy']>): string {
  return `partial: it may hold part of a transaction; its mirror last wrote at ${timeText(markedAtMs)}`;
}

function keysText({ keys }: SizedNamespace): string {
  if (keys === undefined) return UNKNOWN;
  return keys === 0 ? '0' : `~${formatCount(keys)}`;
}

function sizeText({ bytes }: SizedNamespace): string {
  return bytes === undefined ? UNKNOWN : formatSize(bytes);
}
