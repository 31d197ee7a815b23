import { describe, expect, it } from 'vitest';
import { acknowledged, ScriptedNodes, viewOf, type ScriptedOptions } from './scripted-nodes.js';

/** Returns how many of 400 writes go to n1, out of two nodes. */
async function sentToFirst(options: ScriptedOptions): Promise<number> {
  const nodes = new ScriptedNodes(acknowledged, {
    routing: 'token',
    describe: (node) => viewOf(node, ['n1', 'n2']),
    ...options,
  });
  for (let i = 0; i < 5; i++) await nodes.end(nodes.client.put('first', 'v'));
  for (let i = 0; i < 400; i++) await nodes.end(nodes.client.put(`k${i}`, 'v'));
  return nodes.requests.slice(-400).filter(({ node }) => node === 'n1').length;
}

describe('a node that has just started', () => {
  it.each([0, 0.1, 0.5, 1])('gets %d of its share at that warmth', async (warmth) => {
    const sent = await sentToFirst({ warmth: (node) => (node === 'n1' ? warmth : 1) });
    expect(sent).toBeCloseTo(200 * warmth, -1);
  });

  it('gets its full share if the other node is new too', async () => {
    expect(await sentToFirst({ warmth: (node) => (node === 'n1' ? 0.1 : 0.9) })).toBe(200);
  });

  it('gets everything if the warm node is unreachable', async () => {
    const sent = await sentToFirst({
      warmth: (node) => (node === 'n1' ? 0 : 1),
      state: (node) => (node === 'n1' ? 'ready' : 'broken'),
    });
    expect(sent).toBe(400);
  });
});
