import { describe, expect, it } from 'vitest';
import { unknownNode } from '../../../../src/core/metadata/unknown-node.js';

describe('the error for an unknown node', () => {
  it('lists the existing nodes', () => {
    expect(unknownNode('n9', ['n1', 'n2'])).toMatchObject({
      code: 'KV_USAGE',
      message: 'node n9 does not exist: the cluster has n1, n2',
    });
  });

  it('names only the closest match in a large cluster', () => {
    const many = Array.from({ length: 300 }, (_, i) => `node-${i + 1}`);
    expect(unknownNode('ndoe-17', many).message).toBe(
      'node ndoe-17 does not exist: did you mean node-17? the cluster has 300 nodes',
    );
    expect(unknownNode('elsewhere', many).message).toBe(
      'node elsewhere does not exist: the cluster has 300 nodes',
    );
  });
});
