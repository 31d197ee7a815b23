import { machineCores } from './machine-limits.js';

const FLAG = '--single-threaded-gc';
const CHOSEN = /^--(?:no[-_]?)?single[-_]threaded/;
/** A path such as that of a shell's `<(...)`. */
const OPEN_DESCRIPTOR = /\/(?:dev|proc\/self)\/fd\//;

/**
 * Returns the V8 flags that this process lacks for its cores. On one core, V8's helper threads delay
 * requests more than the garbage collection itself (ADR 0015).
 */
export function oneCoreFlags(): readonly string[] {
  return machineCores() > 1 || process.execArgv.some((word) => CHOSEN.test(word)) ? [] : [FLAG];
}

/**
 * Starts this program again with `oneCoreFlags`, which only the command line can set. It keeps its
 * process id, but only the standard descriptors. Returns if it needs others, or if Node.js cannot do
 * that: on Windows, and under its permission model.
 */
export function restartForOneCore(): void {
  const { execPath, execArgv, argv, env, channel } = process;
  if (process.platform === 'win32' || Object.hasOwn(process, 'permission')) return;
  const words = [...argv, ...Object.values(env)];
  if (channel !== undefined || words.some((word = '') => OPEN_DESCRIPTOR.test(word))) return;
  const flags = oneCoreFlags();
  if (flags.length > 0)
    process.execve?.(execPath, [execPath, ...execArgv, ...flags, ...argv.slice(1)], env);
}
