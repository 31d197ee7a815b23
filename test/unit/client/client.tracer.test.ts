import { expect, it } from 'vitest';
import type { OperationMessage } from '../../../src/client/transport.js';
import { acknowledged, ScriptedNodes } from './scripted-nodes.js';

it("a transport's tracer gets each operation and its result", async () => {
  const nodes = new ScriptedNodes(acknowledged);
  const seen: unknown[] = [];
  const trace = async ({ operation }: OperationMessage, run: () => Promise<unknown>) => {
    seen.push(operation, await run());
    return seen.at(-1);
  };
  Object.assign(nodes.transport, { operationTracer: { isActive: () => true, trace } });
  const result = await nodes.end(nodes.client.put('k', 'v'));
  expect(seen).toEqual(['put', result]);
  expect(nodes.requests).toHaveLength(1);
});
