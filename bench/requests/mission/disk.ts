import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { needProgram } from '../peers/contender.js';
import type { RealCluster } from '../../support/real-cluster.js';
import { cpuSeconds } from '../../support/usage.js';
import { meanOf, type Result } from './results.js';
import { askAll, measure, roundsOf, until, warmUp, type Stage } from './rounds.js';

/** These leave the smallest cache of index blocks, 4 MiB. */
export const COLD_FLAGS = ['--memory', '256MiB', '--cache-size', '24MiB'];
const GETS_ALONE_MS = 3_000;

/**
 * Drops tables and sealed segments from the page cache twice a second, until its input closes.
 * Node.js has no `fadvise`, and a `dd` for each file would compete with the nodes.
 */
const DROPPER = `
import glob, os, select, sys
while True:
    for node in glob.glob(sys.argv[1]):
        segments = sorted(glob.glob(node + '/log-0/*.seg'), key=lambda path: (len(path), path))
        for path in glob.glob(node + '/shard-0/*.ldb') + segments[:-1]:
            try: file = os.open(path, os.O_RDONLY)
            except FileNotFoundError: continue
            os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
            os.close(file)
    print(flush=True)
    if select.select([0], [], [], 0.5)[0]: break
`;

/** Keeps the nodes' files out of the page cache, until the process that it returns or this one ends. */
export async function startDropper(cluster: RealCluster): Promise<ChildProcess> {
  const dropper = spawn('python3', ['-c', DROPPER, cluster.directoryOf('n?')], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  await once(dropper.stdout, 'data', { signal: AbortSignal.timeout(30_000) });
  return dropper;
}

/** Measures reads whose values and index blocks come from the disk. It warms up on that path. */
export async function disk(stage: Stage): Promise<Result> {
  const { cluster, kv, options } = stage;
  const { rate, writeShare } = options.load;
  needProgram('python3', 'the disk case drops files from the page cache with it');
  const flush = (action: 'start' | 'status') =>
    askAll(stage, (node, ms) => node.storageJob({ kind: 'flush', action, range: undefined }, ms));
  await flush('start');
  await until('a flush', async () => (await flush('status')).every((job) => job.state === 'done'));
  const dropper = await startDropper(cluster);
  try {
    const [beganMs, cpuBefore] = [performance.now(), cpuSeconds([dropper.pid ?? 0])];
    await warmUp(stage);
    const gets = rate * (1 - writeShare);
    const alone = await measure(kv, { rate: gets, writeShare: 0, durationMs: GETS_ALONE_MS });
    const rounds = await roundsOf(stage, options.rounds, (run) => run(options.roundMs));
    const cpuMs = 1_000 * (cpuSeconds([dropper.pid ?? 0]) - cpuBefore);
    const facts = {
      valueBytes: options.valueBytes,
      keyBytes: stage.data.key(0).length,
      diskBytesPerGet: Math.round(alone.diskBytes / gets),
      overValue: alone.diskBytes / gets / options.valueBytes,
      diskBytesPerGetWithWrites: Math.round(meanOf(rounds, 'diskBytes') / gets),
      dropperCores: cpuMs / (performance.now() - beganMs),
    };
    const isCached = facts.overValue < 1;
    return { rounds, facts, flaw: isCached ? 'the values did not come from a disk' : undefined };
  } finally {
    dropper.kill();
  }
}
