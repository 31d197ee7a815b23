import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { acknowledged, ScriptedNodes } from './scripted-nodes.js';

const KEY = utf8Encode('k');
const OPERATIONS = 5_000;

/**
 * Writes in sequence, `pauseMs` apart, while n1 is drained. Returns the number of requests sent to
 * n1.
 */
async function requestsWhileDrained(pauseMs: number): Promise<number> {
  const nodes = new ScriptedNodes((request) =>
    request.node === 'n1'
      ? new KvError('KV_NOT_READY', 'the node is drained: it rejects clients')
      : acknowledged(request),
  );
  for (let i = 0; i < OPERATIONS; i++) {
    expect(await nodes.end(nodes.client.put(KEY, KEY))).toMatchObject({ coordinator: 'n2' });
    await nodes.scheduler.advance(pauseMs);
  }
  return nodes.requests.filter(({ node }) => node === 'n1').length;
}

describe('a node that is not ready for clients', () => {
  it('is tried once a second by a busy client, without failing any operation', async () => {
    const request = await requestsWhileDrained(1);
    expect(request).toBeGreaterThan(1);
    expect(request).toBeLessThan(20);
  });

  it('fails no operation of a mostly idle client, however long it stays drained', async () => {
    expect(await requestsWhileDrained(2_000)).toBe(OPERATIONS);
  });
});
