import { describe, expect, it } from 'vitest';
import {
  parseLimitFlag,
  parseReplication,
  replicationIn,
  replicationNow,
} from '../../../../src/cli/namespace/namespace-flags.js';
import { assert } from '../../../../src/stdx/assert.js';
import { DESCRIBE } from '../../../support/views/every-field.js';

const [node] = DESCRIBE.nodes;
assert(node !== undefined, 'the example has a node');

describe('the --replication value', () => {
  it('is one number for all data centres, or one for each', () => {
    expect(parseReplication('3')).toBe(3);
    expect(parseReplication('dc1=3,dc2=1')).toEqual({ dc1: 3, dc2: 1 });
  });

  it.each([
    '',
    '0',
    '10',
    '1.5',
    '-1',
    'dc1',
    'dc1=',
    '=3',
    'dc1=3,',
    'dc1=3,dc1=2',
    'a=1=2',
    '__proto__=2',
    'a b=2',
  ])('%j is rejected', (text) => {
    expect(() => parseReplication(text)).toThrow(expect.objectContaining({ code: 'KV_USAGE' }));
  });

  it('applies a single number to every data centre that has nodes', () => {
    const nodes = [
      { ...node, dc: 'b' },
      { ...node, dc: 'a' },
      { ...node, dc: 'b' },
      { ...node, dc: 'gone', membership: 'removed' as const },
    ];
    expect(replicationIn(2, { ...DESCRIBE, nodes })).toEqual({ a: 2, b: 2 });
    expect(replicationIn({ a: 1 }, { ...DESCRIBE, nodes })).toEqual({ a: 1 });
  });

  it("is compared with the namespace's setting, or else the cluster's", () => {
    const described = { ...DESCRIBE, nodes: [{ ...node, dc: 'a' }], replicationFactor: 3 };
    expect(replicationNow({ replication: undefined }, described)).toEqual({ a: 3 });
    expect(replicationNow({ replication: { a: 2 } }, described)).toEqual({ a: 2 });
  });
});

describe('a limit', () => {
  it('is a rate with a unit, or off', () => {
    expect(parseLimitFlag('limit', '100/m')).toEqual({ count: 100, periodMs: 60_000 });
    expect(parseLimitFlag('limit', 'off')).toBe('off');
  });

  it.each([
    ['2000', 'use 2000/s'],
    ['0', 'off for no limit'],
    ['0/s', 'off for no limit'],
    ...['', '-5/s', '1.5/s', '5/d', '1000000001/s'].map((text) => [text, 'such as 2000/s']),
  ])('of %j is refused with the advice %j', (text, advice) => {
    expect(() => parseLimitFlag('limit', text)).toThrow(advice);
  });
});
