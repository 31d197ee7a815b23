import { describe, expect, it } from 'vitest';
import { fetchRing, fetchRingView } from '../../../../src/cli/ring/fetch-ring.js';
import type { KvClient } from '../../../../src/client/client.js';
import type { AdminCalls } from '../../../../src/core/admin-calls.js';
import { ringResponses } from '../../../support/views/example-ring.js';
import { exampleRing } from '../../../support/views/example-views.js';

/** A client for one node whose `describe` returns these epochs in order. */
function clientOf(epochs: readonly number[]): Pick<KvClient, 'askAny'> {
  let calls = 0;
  const { described, namespaces, status } = ringResponses;
  const node: Pick<AdminCalls, 'describe' | 'namespaces' | 'status' | 'ring'> = {
    describe: async () => {
      const epoch = epochs[Math.min(calls++, epochs.length - 1)] ?? 0;
      return { ...described, epoch };
    },
    namespaces: async () => namespaces,
    status: async () => status,
    ring: async () => exampleRing,
  };
  // The stub implements every call that these tests make.
  return { askAny: async (request) => await request(node as AdminCalls, 1000) };
}

describe('reading the ring', () => {
  it('retries until all responses have the same epoch', async () => {
    const responses = await fetchRing(clientOf([40, 41, 42]));

    expect(responses.described.epoch).toBe(42);
  });

  it('gives up if the ring keeps changing', async () => {
    await expect(fetchRing(clientOf([40]))).rejects.toMatchObject({ code: 'KV_EPOCH_CHANGED' });
    await expect(fetchRingView(clientOf([40]), { all: true })).rejects.toMatchObject({
      code: 'KV_EPOCH_CHANGED',
    });
  });

  it("includes the node's own ring view", async () => {
    const { ring } = await fetchRingView(clientOf([42]), { all: false });

    expect(ring).toEqual(exampleRing);
  });
});
