import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';

/**
 * Total user and system CPU seconds of the processes, across all threads. Linux reports hundredths
 * of a second.
 */
export function cpuSeconds(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => {
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? [];
    return sum + (Number(fields[11]) + Number(fields[12])) / 100;
  }, 0);
}

/** Total CPU seconds of the child processes that have ended. */
export function endedChildrenCpuSeconds(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]?.split(' ') ?? [];
  return (Number(fields[13]) + Number(fields[14])) / 100;
}

/** Total seconds for which the main threads of the processes could run, but waited for a core. */
export function coreWaitSeconds(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => {
    const [, waitedNs] = readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'utf8').split(' ');
    return sum + Number(waitedNs) / 1e9;
  }, 0);
}

/** The CPU seconds of a process's main thread. */
export function mainThreadSeconds(pid: number): number {
  return parseInt(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'utf8')) / 1e9;
}

/** Finds the threads with such a name, and returns a function that reads their total CPU seconds. */
export function threadMeter(pids: readonly number[], name: RegExp): () => number {
  const threads = pids
    .flatMap((pid) => readdirSync(`/proc/${pid}/task`).map((id) => `/proc/${pid}/task/${id}`))
    .filter((thread) => {
      try {
        return name.test(readFileSync(`${thread}/comm`, 'utf8'));
      } catch (error) {
        if (existsSync(thread)) throw error;
        return false;
      }
    });
  if (threads.length === 0) throw new Error(`no thread's name matches ${name.source}`);
  const secondsOf = (thread: string) => parseInt(readFileSync(`${thread}/schedstat`, 'utf8')) / 1e9;
  return () => threads.reduce((sum, thread) => sum + secondsOf(thread), 0);
}

/** Total bytes that the processes read from disk, not from the page cache. */
export function diskReadBytes(pids: readonly number[]): number {
  return ioBytes(pids, /^read_bytes: (\d+)/m);
}

/** Total bytes that the processes wrote to disk, in whole pages. */
export function diskWrittenBytes(pids: readonly number[]): number {
  return ioBytes(pids, /^write_bytes: (\d+)/m);
}

function ioBytes(pids: readonly number[], line: RegExp): number {
  const of = (pid: number) => line.exec(readFileSync(`/proc/${pid}/io`, 'utf8'));
  return pids.reduce((sum, pid) => sum + Number(of(pid)?.[1]), 0);
}

/** Returns a function that reports the share of CPU time the hypervisor withheld since its last call. */
export function stealMeter(): () => number {
  const read = (): { total: number; stolen: number } => {
    const ticks = readFileSync('/proc/stat', 'utf8').split(/\s+/, 9).slice(1).map(Number);
    return { total: ticks.reduce((sum, one) => sum + one, 0), stolen: ticks[7] ?? 0 };
  };
  let last = read();
  return () => {
    const before = last;
    last = read();
    return (last.stolen - before.stolen) / (last.total - before.total);
  };
}

/** Resident memory of a process without mapped files, which the kernel can drop. */
export function memoryBytes(pid: number): number {
  return 1024 * Number(/RssAnon:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
}

/** Bytes of the record log and the index in a data directory. */
export function bytesIn(directory: string): number {
  return ['log-0', 'shard-0']
    .flatMap((folder) =>
      readdirSync(join(directory, folder)).map((name) => join(directory, folder, name)),
    )
    .reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0), 0);
}

export function descriptorCount(pid: number): number {
  return readdirSync(`/proc/${pid}/fd`).length;
}

/** Bytes of all files under a path, while a process creates and deletes them. */
export function bytesUnder(path: string): number {
  const stat = statSync(path, { throwIfNoEntry: false });
  if (stat?.isDirectory() !== true) return stat?.size ?? 0;
  try {
    return readdirSync(path).reduce((sum, name) => sum + bytesUnder(join(path, name)), 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return 0;
    throw error;
  }
}
