import { expect, it } from 'vitest';
import { QueueFull } from '../../../src/client/transport.js';
import { LIMITS } from '../../../src/core/limits.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { acknowledged, ScriptedNodes } from './scripted-nodes.js';

const KEY = utf8Encode('k');

it('the client soon stops preferring a paused node whose queue is full', async () => {
  // The first operation fills the queue.
  const nodes = new ScriptedNodes((request, number) => {
    if (request.node !== 'n1') return acknowledged(request);
    return number === 0 ? undefined : new QueueFull();
  });
  const waiting = nodes.client.put(KEY, KEY);
  const endMs = nodes.scheduler.nowMs() + 4 * LIMITS.stallFailoverMs;
  while (nodes.scheduler.nowMs() < endMs) await nodes.end(nodes.client.put(KEY, KEY));
  const before = nodes.requests.length;
  for (let i = 0; i < 20; i++) await nodes.end(nodes.client.put(KEY, KEY));
  expect(nodes.requests.slice(before).map(({ node }) => node)).toEqual(Array(20).fill('n2'));
  expect(await nodes.end(waiting)).toMatchObject({ coordinator: 'n2' });
});
