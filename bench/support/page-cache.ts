import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';

const run = promisify(execFile);
/** A file that a node deletes meanwhile makes only its own `dd` fail. */
const DROP =
  'find "$0" -ignore_readdir_race -type f -exec dd if={} iflag=nocache count=0 status=none ";"';
/** Each file takes a process, so the pause grows with their number. It ends with the benchmark. */
const AGAIN = `while kill -0 $PPID; do ${DROP}; sleep $((1 + $(ls "$0" | wc -l) / 25)); done`;

/** Drops the files under a directory from the page cache. It needs Linux. */
export async function dropFromPageCache(directory: string): Promise<void> {
  await run('sync', ['--file-system', directory]);
  await run('sh', ['-c', DROP, directory]);
}

/**
 * Keeps the files under a directory out of the page cache while `work` runs. One shell does that,
 * because starting a process would pause the benchmark's own client each time. It has the
 * lowest priority, so that no node waits behind it for a core.
 */
export async function keepingCold<T>(directory: string, work: () => Promise<T>): Promise<T> {
  const dropping = spawn('nice', ['-n', '19', 'sh', '-c', AGAIN, directory], { stdio: 'ignore' });
  await once(dropping, 'spawn');
  try {
    return await work();
  } finally {
    dropping.kill();
  }
}
