import { expect, it } from 'vitest';
import {
  dialTargets,
  missingTrust,
  type NodeTrust,
} from '../../../../src/node/security/sampled-checks.js';

it.each([33, 300, 1_200])('each of %i nodes dials 16 others, and is dialled by 16', (count) => {
  const nodes = [...Array.from({ length: count }).keys()];
  const dialled = nodes.map(() => 0);
  for (const at of nodes) {
    const targets = new Set(dialTargets(nodes, at));
    expect([targets.size, targets.has(at)]).toEqual([16, false]);
    for (const target of targets) dialled[target]! += 1;
  }
  expect(new Set(dialled)).toEqual(new Set([16]));
});

it('a node that lacks the authority of one other node is found without dialling it', () => {
  const node = (name: string, authority: string, trusted: readonly string[]): NodeTrust => ({
    node: name,
    certificate: { authority, expiresAtMs: 0 },
    authorities: trusted.map((fingerprint) => ({
      name: '',
      fingerprint,
      expiresAtMs: 0,
      connections: 0,
    })),
  });
  const nodes = [node('n1', 'a', ['a', 'b']), node('n2', 'b', ['a', 'b']), node('n3', 'a', ['a'])];
  expect(missingTrust(nodes)).toEqual([
    { node: 'n3', detail: "does not trust the authority of n2's certificate: add it to ca.crt" },
  ]);
});
