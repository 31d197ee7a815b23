import { refuseUnfinishedNode } from '../../core/releases.js';
import { migrationText } from '../../core/views/log-views.js';
import type { StatusView } from '../../core/views/status-views.js';
import { wrapText } from '../../host/text-width.js';
import { UNKNOWN } from '../../stdx/figures.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { stateMark, stateRole } from '../node/render-node-state.js';
import { adviceLines, document } from '../output/lines.js';
import { fewOf, renderLongTable } from '../output/many-rows.js';
import { tableWidth, type RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import type { Column } from '../output/table.js';
import {
  namesOf,
  type UpgradeFeature,
  type UpgradeNode,
  type UpgradeView,
} from './upgrade-view.js';

const FINISH = 'kv cluster upgrade --finish';

const COLUMNS: readonly Column<UpgradeNode>[] = [
  { title: '  NODE', cell: ({ name, state }) => `${stateMark(state)} ${name}` },
  { title: 'STATE', cell: ({ state }) => state, role: ({ state }) => stateRole(state) },
  { title: 'VERSION', cell: ({ release }) => release ?? UNKNOWN, drop: 1 },
  { title: 'METADATA', align: 'right', cell: (node) => `${node.metadataFormat ?? UNKNOWN}` },
  { title: 'DATA', align: 'right', cell: (node) => `${node.dataFormat ?? UNKNOWN}` },
  {
    title: 'UPGRADE',
    cell: ({ upgrade }) => upgrade,
    role: ({ upgrade }) => (upgrade === 'done' ? 'ok' : 'warn'),
  },
];

/** Renders each node's formats, the waiting features, the ways back and the next step. */
export function renderUpgrade(
  view: UpgradeView,
  status: StatusView,
  options: RenderOptions,
): string {
  const { nodes, features, downgrades, targetRelease, targetFormat } = view;
  const done = nodes.filter(({ upgrade }) => upgrade === 'done').length;
  const wrapped = (text: string): readonly string[] =>
    wrapText(cleanText(text), tableWidth(options));
  const featureRows = features.map((feature) => [feature.title, featureText(feature)] as const);
  // Most releases have the same verdict for the same reason, so those share a row.
  const verdicts = Map.groupBy(downgrades, ({ possible, reason }) => `${possible}: ${reason}`);
  const backRows = [...verdicts].map(([verdict, alike]) => {
    const { release, metadataFormat, dataFormat } = alike[0]!;
    const label =
      alike.length > 1
        ? `the formats of ${alike.at(-1)?.release} to ${release}`
        : `metadata ${metadataFormat}, data ${dataFormat}: ${release}`;
    return [label, verdict] as const;
  });
  const width = Math.max(...[...featureRows, ...backRows].map(([label]) => label.length)) + 2;
  const line = ([label, text]: readonly [string, string]): readonly string[] =>
    wrapText(cleanText(text), tableWidth(options) - width - 2).map(
      (part, i) => `  ${(i === 0 ? label : '').padEnd(width)}${part}`,
    );
  return document([
    ...wrapped(
      `${status.cluster}: ${done} of ${countOf(nodes.length, 'node')} upgraded to kv ${targetRelease}, metadata format ${targetFormat}, view of ${status.viewedFrom}`,
    ),
    '',
    ...renderLongTable(
      {
        columns: COLUMNS,
        rank: ({ upgrade }) => Number(upgrade !== 'done'),
        first: 'those not done',
      },
      nodes,
      options,
    ),
    ...fewOf(
      nodes.map(({ name, migration }) =>
        migration === undefined ? [] : wrapped(`${name} ${migrationText(migration)}`),
      ),
      options,
    ),
    '',
    options.paint('bold', 'Features'),
    ...featureRows.flatMap(line),
    ...(downgrades.length === 0 ? [] : ['', options.paint('bold', 'Going back to a version with')]),
    ...backRows.flatMap(line),
    '',
    ...wrapped(nextStep(view, status)),
    ...adviceLines(nextCommands(view, done), options),
  ]);
}

function nextCommands(view: UpgradeView, done: number): readonly string[] {
  if (view.complete) return view.finished ? [] : [FINISH];
  if (unfinishedBefore(view) !== undefined) return [FINISH];
  return [done < view.nodes.length ? 'kv cluster restart --dry-run' : 'kv storage show'];
}

/** Returns a node that runs the previous release, if the upgrade to that release is not finished. */
function unfinishedBefore({ nodes, formatInUse }: UpgradeView): UpgradeNode | undefined {
  return nodes.find(({ metadataFormat }) =>
    refuseUnfinishedNode({ metadata: metadataFormat ?? 0, metadataInUse: formatInUse ?? 0 }),
  );
}

function featureText({ available, waitsFor, unconfirmed }: UpgradeFeature): string {
  if (available) return 'available';
  const awaited = waitsFor.length === 0 ? 'the finish' : namesText(waitsFor);
  const perhaps = unconfirmed.length === 0 ? '' : `, and perhaps for ${namesText(unconfirmed)}`;
  return `waiting for ${awaited}${perhaps}`;
}

function nextStep(view: UpgradeView, { ranges }: StatusView): string {
  const { nodes, targetRelease } = view;
  if (view.complete && !view.finished)
    return 'The upgrade is complete on every node. Until you finish it, you can go back, and the new features wait.';
  const silent = namesText(namesOf(nodes, ({ upgrade }) => upgrade === 'unknown'));
  if (silent !== '')
    return `No response from ${silent}. Stop no other node without checking that it is safe.`;
  const earlier = unfinishedBefore(view);
  if (earlier !== undefined)
    return `Next: finish the upgrade to kv ${earlier.release}, before you restart any node with kv ${targetRelease}.`;
  const next = nodes.find(({ upgrade }) => upgrade === 'needed');
  if (next === undefined) return migrationStep(nodes) ?? 'The upgrade is complete.';
  const wait = ranges.degraded + ranges.noQuorum > 0 ? 'wait for all replicas, then ' : '';
  return `Next: ${wait}restart ${next.name} with kv ${targetRelease}.`;
}

function migrationStep(nodes: readonly UpgradeNode[]): string | undefined {
  const blocked = nodes.find(({ migration }) => (migration?.waitsFor ?? '') !== '');
  if (blocked?.migration !== undefined)
    return `The upgrade is blocked: ${blocked.name} is waiting for ${blocked.migration.waitsFor}.`;
  const migrating = namesText(namesOf(nodes, ({ migration }) => migration !== undefined));
  return migrating === '' ? undefined : `Next: wait for the migration on ${migrating} to finish.`;
}
