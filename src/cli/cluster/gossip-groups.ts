import { observerGroups, silentObservers, type GossipView } from '../../core/views/gossip-views.js';
import { brokenLinksText } from '../../core/views/link-failures.js';
import { livenessAt } from '../../core/views/packed-liveness.js';
import { wrapText } from '../../host/text-width.js';
import { countOf, namesText } from '../../stdx/wording.js';
import { document } from '../output/lines.js';
import { noteLines } from '../output/many-rows.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';

const GROUPS_SHOWN = 8;
const ALL_UP = new Uint8Array(0);

/**
 * Renders a large cluster's liveness matrix as groups of nodes with the same view: the most common
 * view, then how the others differ from it.
 */
export function renderGossipGroups(view: GossipView, options: RenderOptions): string {
  const groups = observerGroups(view);
  const silent = silentObservers(view);
  const line = (text: string, indent = ''): readonly string[] =>
    wrapText(cleanText(text), options.width - indent.length).map((part) => indent + part);
  const described = groups.slice(0, GROUPS_SHOWN).flatMap(({ observers, liveness }, rank) => {
    const commonest = rank === 0 ? ALL_UP : groups[0]!.liveness;
    const differences = (['down', 'suspect', 'up'] as const).flatMap((state) => {
      const names = view.nodes
        .filter(
          (_, at) => livenessAt(liveness, at) === state && livenessAt(commonest, at) !== state,
        )
        .map(({ name }) => name);
      return names.length === 0 ? [] : line(`${names.length} ${state}: ${namesText(names)}`, '  ');
    });
    const who = `${countOf(observers.length, 'node')} (${namesText(observers, { max: 3 })})`;
    const sees = observers.length === 1 ? 'sees' : 'see';
    const first = differences.length === 0 ? 'all nodes up' : 'all nodes up, except';
    return [
      '',
      ...line(`${who} ${sees} ${rank === 0 ? first : 'the same, except'}`),
      ...differences,
    ];
  });
  const more = groups.length - GROUPS_SHOWN;
  return document([
    `view of ${view.viewedFrom}   ${countOf(view.nodes.length, 'node')}, ${countOf(groups.length, 'distinct view')}`,
    ...described,
    ...brokenLinkLines(view, options),
    '',
    ...(silent.length === 0 ? [] : line(`no reply from ${silent.length}: ${namesText(silent)}`)),
    ...noteLines(
      `${more > 0 ? `${countOf(more, 'more view')}; ` : ''}-o wide shows the whole matrix`,
      options,
    ),
  ]);
}

/** Says who cannot dial whom, after a blank line. Only `-o wide` lists every group. */
export function brokenLinkLines(
  { brokenLinks }: GossipView,
  options: RenderOptions,
): readonly string[] {
  if (brokenLinks.length === 0) return [];
  const shown = options.wide ? brokenLinks : brokenLinks.slice(0, GROUPS_SHOWN);
  const lines = shown.flatMap((links) =>
    wrapText(cleanText(brokenLinksText(links)), options.width - 2).map(
      (line, at) => `${at === 0 ? options.paint('bad', '!') : ' '} ${line}`,
    ),
  );
  const more = brokenLinks.length - shown.length;
  const note = `and ${countOf(more, 'more group')} of broken links; -o wide lists all`;
  return ['', ...lines, ...(more > 0 ? noteLines(note, options) : [])];
}
