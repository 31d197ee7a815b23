import { countOf } from '../../stdx/wording.js';
import { document, flow } from '../output/lines.js';
import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { balanceTables } from './render-ring-balance.js';
import { movesLines } from './render-ring-diff.js';
import { copiesChange, frameLines } from './render-ring-frame.js';
import type { SimulateView } from './simulate-view.js';

/** Renders a simulated ring change: members, data movement and resulting balance. */
export function renderSimulation(view: SimulateView, options: RenderOptions): string {
  const { frame, moves } = view;
  return document([
    ...frameLines(frame, options),
    ...(frame.pending === undefined
      ? []
      : ['the simulation starts from the ring after that change']),
    ...trialLines(view, options),
    ...movesLines(moves, options),
    '',
    ...balanceTables(view, options),
    '',
    'nothing was changed',
  ]);
}

function trialLines(
  { add, remove, frame, copiesNext }: SimulateView,
  { width, paint }: RenderOptions,
): readonly string[] {
  const racks = new Set(add.map(({ rack }) => rack)).size > 1;
  const names = add.map(({ node, rack }) => (racks ? `${node} (${cleanText(rack)})` : node));
  const copies = copiesChange(frame.pending?.copies ?? frame.copies, copiesNext);
  const [first] = add;
  return [
    ...(first === undefined
      ? []
      : flow(
          [
            `adding ${countOf(add.length, 'node')}`,
            `with ${countOf(first.vnodes, 'vnode')}${add.length > 1 ? ' each' : ''}:`,
            ...names,
          ],
          width,
          ' ',
        )),
    ...(remove.length === 0 ? [] : flow(['removing', ...remove.map(cleanText)], width, ' ')),
    ...(copies === undefined ? [] : [paint('warn', `the keys would have ${copies}`)]),
  ];
}
