import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { SystemProbe } from '../../../../src/node/io/system-probe.js';

it.each([
  ['version 1', '3:cpuset:/x\n2:cpu,cpuacct:/a/b\n0::/', 'cpu/a/b', 'throttled_time #000000'],
  ['version 1 in a container', '2:cpu:/docker/id', 'cpu', 'throttled_time #000000'],
  ['an ancestor in version 2', '0::/pod/container', 'pod', 'throttled_usec #000'],
])('reads the throttling of %s, the steal and the wait for a core', (...row) => {
  const [, groups, folder, line] = row;
  const root = mkdtempSync(join(tmpdir(), 'kv-probe-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `${text}\n`);
  };
  expect(new SystemProbe(root).withheld()).toEqual({ throttledMs: 0, stolenMs: 0 });
  write('proc/self/cgroup', groups);
  write('proc/self/schedstat', '5000000 2000000 9');
  write('proc/stat', 'cpu  1 2 3 4 5 6 7 8 9 10');
  const probe = new SystemProbe(root);
  for (const throttledMs of [0, 40]) {
    write(`sys/fs/cgroup/${folder}/cpu.stat`, line.replace('#', String(500 + throttledMs)));
    expect(probe.withheld()).toEqual({ throttledMs, stolenMs: 80 });
  }
  expect(probe.thread()).toEqual({ cpuMs: 5, waitMs: 2 });
});
