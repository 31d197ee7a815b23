import { execFileSync } from 'node:child_process';
import { existsSync, openSync, readSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { loadNativeChecksum } from '../../src/host/native-checksum.js';
import { SystemClock } from '../../src/host/system-clock.js';
import { largestTurns, type RingShape } from './ring-turns.js';
import type { SizeRow } from './size-row.js';

const FILE = fileURLToPath(import.meta.url);
const THREAD_TIMES = '/proc/thread-self/schedstat';
const RUNS = 3;

/** Measures the longest turns in new processes, because a ring change runs code that is cold. */
export function coldTurns(shape: RingShape): SizeRow[] {
  const args = ['--import', 'tsx', FILE, JSON.stringify(shape)];
  const runs = Array.from({ length: RUNS }, () => {
    const output = execFileSync(process.execPath, args, { encoding: 'utf8' });
    return JSON.parse(output) as Awaited<ReturnType<typeof largestTurns>>;
  });
  const size = `${shape.members.toLocaleString('en')} members, ${shape.dcs} dc`;
  return runs[0]!.map(({ operation }, at) => {
    const sorted = runs.map((run) => run[at]!).sort((a, b) => a.largest - b.largest);
    const { largest, elapsedMs } = sorted[RUNS >> 1]!;
    const costs = {
      'longest turn ms': largest,
      'in the worst run': sorted[RUNS - 1]!.largest,
      'elapsed ms': elapsedMs,
    };
    return { operation, size, costs };
  });
}

/** Reads the CPU time of this thread on Linux, and the elapsed time elsewhere. */
function threadTimer(): () => number {
  if (!existsSync(THREAD_TIMES)) return () => performance.now();
  const [file, buffer] = [openSync(THREAD_TIMES, 'r'), Buffer.alloc(64)];
  return () => {
    // Without this call, the kernel updates the figure only at its next tick.
    process.cpuUsage();
    return parseInt(buffer.toString('latin1', 0, readSync(file, buffer, 0, 64, 0))) / 1e6;
  };
}

if (process.argv[1] === FILE) {
  await loadNativeChecksum(undefined);
  const shape = JSON.parse(process.argv[2]!) as RingShape;
  process.stdout.write(JSON.stringify(await largestTurns(shape, new SystemClock(), threadTimer())));
}
