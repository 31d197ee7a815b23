import { existsSync } from 'node:fs';
import { isatty } from 'node:tty';
import { KvError } from '../../core/errors.js';
import type { DashboardOptions, runDashboard } from '../../tui/main.js';
import type { TickSource } from '../../tui/source.js';

interface Tui {
  readonly runDashboard: typeof runDashboard;
}

/** Checks the terminal without loading the dashboard. @throws KvError KV_NO_TERMINAL */
export async function requireTerminal(): Promise<void> {
  const problem = await terminalProblemHere();
  if (problem === undefined) return;
  throw new KvError('KV_NO_TERMINAL', `the dashboard needs a terminal: ${problem}`, {
    hints: ['kv status -w'],
  });
}

/** Whether this terminal can show the dashboard. */
export async function hasTerminal(): Promise<boolean> {
  return (await terminalProblemHere()) === undefined;
}

/** Shows the dashboard until the user quits or `signal` aborts. @throws KvError KV_NO_TERMINAL */
export async function openDashboard(
  source: TickSource,
  options: Omit<DashboardOptions, 'stdin' | 'stdout' | 'stderr' | 'env'>,
): Promise<void> {
  await requireTerminal();
  const tui = await loadTui();
  const { stdin, stdout, stderr, env } = process;
  await tui.runDashboard(source, { ...options, stdin, stdout, stderr, env });
}

async function terminalProblemHere(): Promise<string | undefined> {
  const { terminalProblem } = await import('../../tui/terminal-check.js');
  // Avoid opening standard input, which another process may be reading.
  const stdin = { isTTY: isatty(0) };
  return terminalProblem({ stdin, stdout: process.stdout }, process.env);
}

/** Loads the built bundle, which is three times faster, or falls back to the unbundled modules. */
async function loadTui(): Promise<Tui> {
  const bundle = new URL('../../tui/main.mjs', import.meta.url);
  if (!existsSync(bundle)) return await import('../../tui/main.js');
  // The bundle is built from that module, so the types match.
  return (await import(bundle.href)) as Tui;
}
