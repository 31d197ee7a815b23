import { expect, it } from 'vitest';
import { TaskRunner } from '../../../src/restore/task-runner.js';
import { MemoryWorkFolder } from '../../../src/sim/memory-work-folder.js';

it("forgets all workers' results of one stage", async () => {
  const files = new Map<string, Uint8Array>();
  const runners = [1, 2].map(
    (worker) =>
      new TaskRunner(new MemoryWorkFolder(files), { worker, workers: 2, job: 0, jobs: 1 }, () =>
        Promise.resolve(),
      ),
  );
  await Promise.all(
    runners.map((one) => one.runAllTasks({ name: 'write', tasks: 4, run: async (task) => task })),
  );
  await runners[0]!.store('merge-0', 0);
  await runners[0]!.forgetAll('write', 4);
  expect([...files.keys()]).toEqual(['merge-0']);
});
