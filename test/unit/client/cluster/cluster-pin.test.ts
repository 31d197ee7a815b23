import { describe, expect, it } from 'vitest';
import type { DescribeView } from '../../../../src/core/views/describe-views.js';
import { DESCRIBE } from '../../../support/views/every-field.js';
import { responseAsStore, ScriptedNodes } from '../scripted-nodes.js';

/** Two nodes whose transport names their cluster only in descriptions. */
function nodesOf(clusters: Readonly<Record<string, string>>): ScriptedNodes {
  const view = (node: string): DescribeView => ({ ...DESCRIBE, clusterId: clusters[node]! });
  return new ScriptedNodes(responseAsStore(new Map()), { describe: view });
}

describe('reading a missing key through such a transport', () => {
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

describe('a client whose nodes all name a new cluster', () => {
  async function statusAfterSwitch(hosts: readonly string[], hasOperated: boolean) {
    let clusterId = 'a'.repeat(16);
    const nodes = new ScriptedNodes(responseAsStore(new Map()), {
      endpoints: hosts.map((host) => ({ host, port: 1 })),
      describe: (nodeId) => ({ ...DESCRIBE, clusterId, nodeId }),
    });
    await nodes.end(nodes.client.describe());
    if (hasOperated) await nodes.end(nodes.client.put('k', 'v'));
    clusterId = 'b'.repeat(16);
    return await nodes.end(nodes.client.describe());
  }

  it('follows two nodes, or one before its first operation', async () => {
    const followed = { clusterId: 'b'.repeat(16) };
    expect(await statusAfterSwitch(['n1', 'n2'], true)).toMatchObject(followed);
    expect(await statusAfterSwitch(['n1'], false)).toMatchObject(followed);
  });

  it('does not follow a single node, which may only have taken the address', async () => {
    expect(await statusAfterSwitch(['n1'], true)).toMatchObject({ code: 'KV_UNREACHABLE' });
  });
});
