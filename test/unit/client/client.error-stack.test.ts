import { expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { ScriptedNodes } from './scripted-nodes.js';

it("the stack of a node's error includes the caller", async () => {
  const nodes = new ScriptedNodes(() => new KvError('KV_LEVEL_UNKNOWN', 'no such level'));
  async function saveUser(): Promise<void> {
    await nodes.client.put('k', 'v');
  }
  const error = await nodes.end(saveUser());
  expect(error).toBeInstanceOf(KvError);
  expect(error).toHaveProperty('stack', expect.stringMatching(/^KvError: no such level\n/));
  expect(error).toHaveProperty('stack', expect.stringMatching(/at (async )?saveUser /));
});
