import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';

/** libuv's default and largest pool sizes. */
const THREADS = { default: 4, max: 1024 };
/** The usual limit of a macOS process, which applies even if `ulimit` says "unlimited". */
const UNKNOWN_DESCRIPTORS = 10_240;

let descriptors: number | undefined;

/** Returns the physical memory, or the limit of this process's cgroup if that is lower. */
export function machineMemoryBytes(): number {
  // Without a limit, Node.js returns 0, undefined or 2^64, depending on its version.
  return Math.min(totalmem(), process.constrainedMemory() || Infinity);
}

/** Returns the size of libuv's thread pool, which `bin/launch.js` sets. */
export function poolThreads(): number {
  const given = process.env['UV_THREADPOOL_SIZE'];
  if (given === undefined) return THREADS.default;
  return Math.min(THREADS.max, Math.max(1, Number.parseInt(given, 10) || 1));
}

/** Returns the limit on open files. Node.js has already raised it to the hard limit. */
export function descriptorLimit(): number {
  return (descriptors ??= Number(limitInProc() ?? limitInReport()) || UNKNOWN_DESCRIPTORS);
}

function limitInProc(): string | undefined {
  try {
    return /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1];
  } catch {
    // Only Linux has this file. The report is much slower.
    return undefined;
  }
}

function limitInReport(): unknown {
  const report: { userLimits?: { open_files?: { soft?: unknown } } } = process.report.getReport();
  return report.userLimits?.open_files?.soft;
}
