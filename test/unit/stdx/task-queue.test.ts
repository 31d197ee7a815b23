import { expect, it } from 'vitest';
import { Deferred } from '../../../src/stdx/deferred.js';
import { TaskQueue } from '../../../src/stdx/task-queue.js';

it('starts a task once the one before has failed, and tells only its caller', async () => {
  const [queue, gate] = [new TaskQueue(), new Deferred<void>()];
  const first = queue.run(() => gate.promise);
  const second = queue.run(async () => gate.settled);
  await Promise.resolve();
  gate.reject(new Error('broken'));

  await expect(first).rejects.toThrow('broken');
  await expect(second).resolves.toBe(true);
});
