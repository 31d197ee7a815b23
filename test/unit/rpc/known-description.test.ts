import { describe, expect, it } from 'vitest';
import { StatusCluster } from '../../../bench/size/status-cluster.js';
import type { DescribedNode, DescribeView } from '../../../src/core/views/describe-views.js';
import { DescribeRequest, DescribeResponse } from '../../../src/generated/kv/v1/admin.js';
import { SystemClock } from '../../../src/host/system-clock.js';
import { KnownDescription, withoutKnownParts } from '../../../src/rpc/known-description.js';
import { allSteps } from '../../../src/stdx/steps.js';

let isSecondDown = false;
const { admin } = new StatusCluster(
  {
    members: 1_200,
    vnodes: 16,
    sees: (_, member) => (isSecondDown && member === 1 ? 'down' : 'up'),
  },
  new SystemClock(),
);
const first = admin.describe();
const encoded = (view: DescribeResponse): Buffer =>
  Buffer.from(DescribeResponse.encode(view).finish());
const WHOLE_BYTES = encoded(first).length;

/** Checks that the client ends with the node's view, and returns the bytes in both directions. */
async function refresh(known: KnownDescription, view: DescribeView): Promise<number> {
  let bytes = 0;
  const restored = await known.describe((request) => {
    const sent = DescribeRequest.encode(request).finish();
    const response = encoded(allSteps(withoutKnownParts(view, DescribeRequest.decode(sent))));
    bytes = sent.length + response.length;
    return Promise.resolve(DescribeResponse.decode(response));
  });
  expect(encoded(restored).equals(encoded(view))).toBe(true);
  return bytes;
}

function changed(at: number, change: Partial<DescribedNode>): Partial<DescribeView> {
  return { nodes: first.nodes.with(at, { ...first.nodes[at]!, ...change }) };
}

describe('a refresh of 1,200 members', () => {
  it.each<[string, Partial<DescribeView>, number]>([
    ['nothing', {}, 400],
    ['the node that answers', { ...structuredClone(first), name: 'n2' }, 400],
    ['the epoch', { epoch: first.epoch + 1 }, 400],
    ['liveness', changed(1_199, { liveness: 'down' }), 1_000],
    ['the namespaces', { namespaces: [{ name: 'new', copies: { dc1: 3 } }] }, 1_000],
    ['an address', changed(70, { clientPort: 1 }), WHOLE_BYTES / 15],
    ['tokens', changed(0, { tokens: [4_096] }), WHOLE_BYTES / 15],
    ['planned tokens', changed(640, { plannedTokens: [4_096] }), WHOLE_BYTES / 15],
    ['the number of members', { nodes: first.nodes.slice(0, 1_152) }, WHOLE_BYTES / 15],
  ])('sends little after a change of %s, and back', async (_, change, maxBytes) => {
    const known = new KnownDescription();
    await refresh(known, first);
    expect(await refresh(known, { ...first, ...change })).toBeLessThan(maxBytes);
    expect(await refresh(known, first)).toBeLessThan(maxBytes);
  });

  it('omits only the tokens for a caller that names its epoch instead of digests', () => {
    const request = { knownClusterId: first.clusterId, knownEpoch: first.epoch };
    const response = allSteps(withoutKnownParts(first, request));
    expect(response.tokensOmitted).toBe(true);
    expect(response.nodes).toHaveLength(first.nodes.length);
    expect(encoded(response).length).toBeLessThan(0.7 * WHOLE_BYTES);
  });

  it("reuses the node's list until liveness changes", () => {
    expect(admin.describe().nodes === first.nodes).toBe(true);
    isSecondDown = true;
    expect(admin.describe().nodes[1]?.liveness).toBe('down');
  });
});
