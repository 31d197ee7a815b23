import { expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import { acknowledged, ScriptedNodes } from '../scripted-nodes.js';

it('a bulk load that is too large to wait outside the window rides out an outage', async () => {
  const unavailable = new KvError('KV_UNAVAILABLE', 'too few replicas');
  const nodes: ScriptedNodes = new ScriptedNodes((request) =>
    nodes.scheduler.nowMs() < 2_000 ? unavailable : acknowledged(request),
  );
  const puts = Array.from({ length: 20_000 }, (_, i) => nodes.client.put(`k${i}`, 'v'));
  expect(await nodes.end(Promise.all(puts))).toHaveLength(puts.length);
});
