import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../../..', import.meta.url));

/** The result of one run of the built program. */
interface KvRun {
  readonly code: number | null;
  readonly stdout: string;
  readonly bytes: Buffer;
  readonly stderr: string;
}

interface RunOptions {
  readonly env?: NodeJS.ProcessEnv | undefined;
  /** Data to pipe to standard input, which is otherwise /dev/null. */
  readonly input?: Uint8Array | string | undefined;
}

/** Returns an environment isolated from this machine's kv settings and clusters. */
export function cleanEnv(extra: NodeJS.ProcessEnv = {}): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^(KV_|NO_COLOR|FORCE_COLOR|NODE_ENV|NODE_EXTRA_CA_CERTS|VITEST)/.test(name),
  );
  return { ...Object.fromEntries(inherited), XDG_STATE_HOME: '/nonexistent', ...extra };
}

/** A child process with piped output. */
type KvChild = ChildProcess & { readonly stdout: Readable; readonly stderr: Readable };

/** Starts the built program the way a shell does. */
export function startKv(args: readonly string[], options: RunOptions = {}): KvChild {
  const child = spawn(process.execPath, ['bin/run.js', ...args], {
    cwd: root,
    env: cleanEnv(options.env),
    stdio: [options.input === undefined ? 'ignore' : 'pipe', 'pipe', 'pipe'],
  });
  // `stdio` above makes both outputs pipes.
  return child as KvChild;
}

/** Runs the built program until it exits. */
export async function runKv(args: readonly string[], options: RunOptions = {}): Promise<KvRun> {
  const child = startKv(args, options);
  const [out, err]: [Buffer[], Buffer[]] = [[], []];
  child.stdout.on('data', (chunk: Buffer) => out.push(chunk));
  child.stderr.on('data', (chunk: Buffer) => err.push(chunk));
  // The child may exit before it has read all its input.
  child.stdin?.on('error', () => undefined);
  child.stdin?.end(options.input);
  const [code] = (await once(child, 'close')) as [number | null];
  const bytes = Buffer.concat(out);
  return { code, bytes, stdout: bytes.toString(), stderr: Buffer.concat(err).toString() };
}

/** Sends SIGKILL to a process and waits until it exits. */
export async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const closed = once(child, 'exit');
  child.kill('SIGKILL');
  await closed;
}
