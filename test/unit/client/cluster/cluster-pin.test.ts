import { describe, expect, it } from 'vitest';
import type { DescribeView } from '../../../../src/core/views/describe-views.js';
import { DESCRIBE } from '../../../support/views/every-field.js';
import { responseAsStore, ScriptedNodes } from '../scripted-nodes.js';

/** Two nodes that omit the cluster id from responses, as the first release does. */
function nodesOf(clusters: Readonly<Record<string, string>>): ScriptedNodes {
  const view = (node: string): DescribeView => ({ ...DESCRIBE, clusterId: clusters[node]! });
  return new ScriptedNodes(responseAsStore(new Map()), { describe: view });
}

describe('reading a missing key from first-release nodes', () => {
  it('returns not found if they belong to one cluster', async () => {
    const nodes = nodesOf({ n1: 'a'.repeat(16), n2: 'a'.repeat(16) });
    expect(await nodes.end(nodes.client.get('k'))).toMatchObject({ found: false });
  });

  it('fails if they belong to different clusters', async () => {
    const nodes = nodesOf({ n1: 'a'.repeat(16), n2: 'b'.repeat(16) });
    const response = await nodes.end(nodes.client.get('k'));
    expect(response).toMatchObject({ code: 'KV_CLUSTER_MISMATCH' });
  });
});
