import { usageTexts, type UsageView } from '../../core/views/usage-views.js';
import { clean, lineWidth, span, type Line } from '../line.js';

/** Lists as many of the largest namespaces as fit on one line. Returns no line if all are empty. */
export function usageLines(usage: UsageView | undefined, width: number): readonly Line[] {
  const texts = usageTexts(usage).map(clean);
  const lineOf = (count: number): Line => [
    span(' data ', 'dim'),
    span(texts.slice(0, count).join('   ')),
    span(count < texts.length ? `   and ${texts.length - count} more` : '', 'dim'),
  ];
  let count = 1;
  while (count < texts.length && lineWidth(lineOf(count + 1)) <= width) count += 1;
  return texts.length === 0 ? [] : [lineOf(count)];
}
