import { expect, it } from 'vitest';
import { MissingNodes } from '../../../../src/cli/cluster/missing-nodes.js';

const down = { node: 'n4', error: { code: 'KV_UNREACHABLE', message: 'it is down' } };

it('a missing node is reported once when it fails and once when it returns, but not when it is removed', () => {
  const nodes = new MissingNodes();

  expect(nodes.take([], ['n1', 'n4'])).toEqual([]);
  expect(nodes.take([down], ['n1'])).toEqual(['n4: it is down']);
  expect(nodes.take([down], ['n1'])).toEqual([]);
  expect(nodes.take([], ['n1', 'n4'])).toEqual(['n4 is responding again']);
  expect(nodes.take([down], ['n1'])).toHaveLength(1);
  expect(nodes.take([], ['n1'])).toEqual([]);
});
