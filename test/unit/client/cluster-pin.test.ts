import { describe, expect, it } from 'vitest';
import type { DescribeView } from '../../../src/core/views/describe-views.js';
import { DESCRIBE } from '../../integration/example-views.js';
import { answerAsStore, ScriptedNodes } from './scripted-nodes.js';

/** Two nodes that do not say with their answers which cluster they belong to, as those of the first release. */
function nodesOf(clusters: Readonly<Record<string, string>>): ScriptedNodes {
  const view = (node: string): DescribeView => ({ ...DESCRIBE, clusterId: clusters[node]! });
  return new ScriptedNodes(answerAsStore(new Map()), { describe: view });
}

describe('a key that nodes of the first release do not find', () => {
  it('is not found where all of them belong to one cluster', async () => {
    const nodes = nodesOf({ n1: 'a'.repeat(16), n2: 'a'.repeat(16) });
    expect(await nodes.end(nodes.client.get('k'))).toMatchObject({ found: false });
  });

  it('may be in another cluster where they belong to several', async () => {
    const nodes = nodesOf({ n1: 'a'.repeat(16), n2: 'b'.repeat(16) });
    const answer = await nodes.end(nodes.client.get('k'));
    expect(answer).toMatchObject({ code: 'KV_CLUSTER_MISMATCH' });
  });
});
