import { expect, it } from 'vitest';
import { feedSizeWarnings } from '../../../../src/cli/namespace/namespace-sizes.js';
import { healthyStatus } from '../../../support/views/example-views.js';

const GIB = 2 ** 30;
const FREE = [500 * GIB, 200 * GIB, undefined, GIB];
const nodes = healthyStatus.nodes.slice(0, 4).map((node, at) => ({
  ...node,
  dc: at < 3 ? 'dc1' : 'dc2',
  report: node.report && { ...node.report, diskFreeBytes: FREE[at] },
}));

const warningsAt = (changesBytes: number) =>
  feedSizeWarnings({ name: 'shop', copies: { dc1: 3 }, changesBytes }, { nodes });

it.each([21 * GIB, 900 * 1024 * GIB])(
  'a feed of %d bytes warns of its fullest replica',
  (bytes) => {
    const [warning] = warningsAt(bytes);
    expect(warning?.code).toBe('KV_CHANGES_SIZE');
    expect(warning?.message).toMatch(/^n2 will keep at most 20(\.0)? GiB/);
  },
);

it('a size that fits gets no warning, whatever room other data centres have', () => {
  expect(warningsAt(20 * GIB)).toEqual([]);
});
