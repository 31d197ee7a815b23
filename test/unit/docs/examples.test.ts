import { describe, expect, it } from 'vitest';
import {
  blocksOf,
  EXAMPLE_LANGUAGES,
  examplesOf,
  proseOf,
  textOf,
  USER_PAGES,
} from '../../support/docs/pages.js';
import { isShown } from '../../support/docs/transcript.js';

/** Pages that readers do not come to for a task, with what they start with instead. */
const WITHOUT_OPENING_EXAMPLE: Readonly<Record<string, string>> = {
  'docs/README.md': 'an index',
  'docs/benchmarks.md': 'results',
  'docs/reference/cli.md': 'an index',
  'docs/concepts.md': 'pictures',
  'docs/reference/limits.md': 'a table',
  'docs/reference/changes.md': 'a link to its guide',
  'docs/reference/mirror.md': 'a link to its guide',
  'docs/reference/client.md': 'a link to its guide',
  'docs/reference/consistency.md': 'a link to its guide',
  'docs/reference/dashboard.md': 'a link to its guide',
  'docs/reference/data.md': 'a link to its guide',
  'docs/reference/hot-keys.md': 'a link to its guide',
  'docs/reference/latency.md': 'a link to its guide',
  'docs/reference/redis.md': 'a link to its guide',
  'docs/reference/access.md': 'a link to its guide',
  'docs/reference/backup.md': 'a link to its guide',
  'docs/reference/benchmarks.md': 'results',
  'docs/reference/capacity.md': 'a link to its guide',
  'docs/reference/certificates.md': 'a link to its guide',
  'docs/reference/data-centres.md': 'a link to its guide',
  'docs/reference/deployment.md': 'a link to its guide',
  'docs/reference/kubernetes.md': 'a link to its guide',
  'docs/reference/older-releases.md': 'a link to its guide',
  'docs/reference/operations.md': 'a link to its guide',
  'docs/reference/router.md': 'a link to its guide',
};

const COMMAND = /^(?:\$ |(?:kv|npm|npx|redis-cli|grpcurl|curl|docker|helm|kubectl) [a-z-])/m;

/** `test/e2e/dev/manual.long.test.ts` runs the examples. These tests let none escape it. */
describe.each(USER_PAGES)('%s', (page) => {
  it('has commands only in blocks that count as examples', () => {
    const others = blocksOf(page).filter(({ language }) => !EXAMPLE_LANGUAGES.includes(language));
    expect(others.filter(({ code }) => COMMAND.test(code))).toEqual([]);
    // Readers save programs as `.mjs`.
    expect(others.filter(({ language }) => language === 'ts')).toEqual([]);
    expect(proseOf(page).match(/(?<=\n\n) {4}\S.*|^ +```.*/gm)).toBeNull();
  });

  it('shows an example before its second section, or is listed with a reason', () => {
    const opening = textOf(page).split(/^## /m, 2).join('');
    const [first] = examplesOf(page);
    const hasExample = first !== undefined && opening.includes(first.code);
    expect(hasExample || page in WITHOUT_OPENING_EXAMPLE).toBe(true);
  });
});

describe('a transcript', () => {
  const shown = 'imported 2 rows in 3.3s\n...\ndone by n3 n1\n';

  it('accepts other times and nodes, and any lines in place of the dots', () => {
    expect(isShown('imported 2 rows in 80ms\none\ntwo\ndone by n1 n2', shown)).toBe(true);
  });

  it('accepts other figures only where they are said to vary', () => {
    const [row, other] = ['n1  20 MiB  75.3%  1  -\n', 'n1  7.0 KiB  99.3%  2  1.5x\n'];
    expect([isShown(other, row, { figuresVary: true }), isShown(other, row)]).toEqual([
      true,
      false,
    ]);
  });

  it.each([
    ['another count', 'imported 3 rows in 3.3s\ndone by n3 n1'],
    ['a further line', 'imported 2 rows in 3.3s\ndone by n3 n1\nwarning: slow'],
    ['a missing line', 'imported 2 rows in 3.3s'],
  ])('refuses %s', (_, output) => {
    expect(isShown(output, shown)).toBe(false);
  });
});
