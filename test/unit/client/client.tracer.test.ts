import { expect, it } from 'vitest';
import type { OperationMessage } from '../../../src/client/transport.js';
import { acknowledged, ScriptedNodes } from './scripted-nodes.js';

it.each([
  ['an OpenTelemetry tracer', { startSpan: () => undefined }],
  ['a name', 'orders'],
  ['null', null],
  ['a function', () => undefined],
  ['an object with a flag `isActive`', { isActive: true, trace: (): void => undefined }],
  ['a log with the same method names', { isActive: () => true, trace: (): void => undefined }],
])("a put is sent once if the transport's own field `tracer` is %s", async (_, tracer) => {
  const nodes = new ScriptedNodes(acknowledged);
  Object.assign(nodes.transport, { tracer });
  expect(await nodes.end(nodes.client.put('k', 'v'))).toHaveProperty('kind', 'written');
  expect(nodes.requests).toHaveLength(1);
});

it("a transport's tracer gets each operation and its result", async () => {
  const nodes = new ScriptedNodes(acknowledged);
  const seen: unknown[] = [];
  const trace = async ({ operation }: OperationMessage, run: () => Promise<unknown>) =>
    seen.push(operation, await run());
  Object.assign(nodes.transport, { tracer: { isActive: () => true, trace } });
  const result = await nodes.end(nodes.client.put('k', 'v'));
  expect(seen).toEqual(['put', result]);
  expect(nodes.requests).toHaveLength(1);
});
