import { expect, it } from 'vitest';
import { TaskQueue } from '../../../src/stdx/task-queue.js';

it('starts a task once the one before has failed, and tells only its caller', async () => {
  const [queue, gate] = [new TaskQueue(), Promise.withResolvers<void>()];
  const first = queue.run(() => gate.promise);
  let hasFailed = false;
  const second = queue.run(async () => hasFailed);
  await Promise.resolve();
  hasFailed = true;
  gate.reject(new Error('broken'));

  await expect(first).rejects.toThrow('broken');
  await expect(second).resolves.toBe(true);
});
