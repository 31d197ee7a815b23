import { setTimeout } from 'node:timers/promises';
import type { KvClient } from '../../client/client.js';
import type { SecurityCalls } from '../../core/security/security-views.js';
import { assert } from '../../stdx/assert.js';
import { namesText } from '../../stdx/wording.js';
import type { Warning } from '../output/envelope.js';

const POLL_MS = 200;
const PROPAGATION_MS = 3_000;

/** Sends a security change to one node. An unanswered change is not repeated on another. */
export async function sendSecurityChange<T>(
  client: KvClient,
  call: (calls: SecurityCalls, timeoutMs: number) => Promise<T>,
): Promise<T> {
  return await client.askAny(({ security }, timeoutMs) => {
    assert(security !== undefined, 'commands connect over gRPC');
    return call(security, timeoutMs);
  });
}

/** Waits briefly for the reachable nodes to apply an epoch, and warns of all that have not. */
export async function unconfirmed(client: KvClient, epoch: number): Promise<Warning[]> {
  const endMs = performance.now() + PROPAGATION_MS;
  for (;;) {
    const { nodes } = await client.status();
    const behind = nodes.filter(({ report }) => (report?.epoch ?? 0) < epoch);
    if (behind.length === 0) return [];
    if (behind.every(({ liveness }) => liveness === 'down') || performance.now() > endMs) {
      const names = namesText(behind.map(({ name }) => name));
      const message = `the change is not confirmed by ${names}, where the old stage applies until then`;
      return [{ code: 'KV_NODES_BEHIND', message }];
    }
    await setTimeout(POLL_MS);
  }
}
