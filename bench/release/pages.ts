import { asError } from '../../src/stdx/as-error.js';
import { CAPACITY } from './capacity.js';
import { goals, summary } from './goals.js';
import { HEADLINES } from './headlines.js';
import { NOT_MEASURED } from './markdown.js';
import { core } from './one-node.js';
import { NotMeasured, type Results } from './results.js';
import { peersPlot, TABLES } from './tables.js';

type Passage = (results: Results) => string;

const PLOT = 'docs/images/latency.svg';
export const PAGES = [
  'README.md',
  'docs/benchmarks.md',
  'docs/operating/capacity.md',
  'docs/reference/benchmarks.md',
  'docs/reference/capacity.md',
  'docs/internals/benchmarking.md',
  PLOT,
];

export const PASSAGES: Readonly<Record<string, Passage>> = {
  goals,
  summary,
  ...HEADLINES,
  core,
  ...TABLES,
  ...CAPACITY,
};

const MARKED = /(\s*<!-- figures: ([\w-]+) -->\s*)(.*?)(\s*<!-- end -->)/gs;

/**
 * Rewrites the marked passages of a page. A passage says so if its figure has no result. It keeps
 * its text if it cannot be written, which `problems` then explains.
 */
export function rewrite(page: string, before: string, results: Results) {
  const problems: string[] = [];
  const write = (name: string, passage = PASSAGES[name]): string | undefined => {
    try {
      if (passage === undefined) throw new Error('there is no such passage');
      return passage(results);
    } catch (error) {
      if (error instanceof NotMeasured) return page === PLOT ? undefined : `${NOT_MEASURED}.`;
      problems.push(`${page}, ${name}: ${asError(error).message}`);
      return undefined;
    }
  };
  if (page === PLOT) return { after: write('plot', peersPlot) ?? before, problems };
  const after = before.replaceAll(
    MARKED,
    (...[, start, name = '', old, end]: string[]) => `${start}${write(name) ?? old}${end}`,
  );
  return { after, problems };
}
