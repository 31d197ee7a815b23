import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect } from 'vitest';
import { errorCode } from '../../src/stdx/as-error.js';
import type { CommandEnd } from '../support/processes/stage.js';
import type { StagedProcess } from '../support/processes/staged-process.js';
import { tool } from './tools.js';

export type Variables = Readonly<Record<string, string>>;

/** What a process sees of the machine. */
export interface Sandbox {
  /** The directory that becomes `/`. */
  readonly root: string;
  readonly isReadOnly: boolean;
  /** Maps paths inside to paths outside. */
  readonly writable?: Variables;
  readonly readable?: Variables;
  readonly env: Variables;
  /** `UID:GID`, without capabilities. The default is root. */
  readonly user?: string | undefined;
  /** With a host name, the process is a container's PID 1. */
  readonly hostname?: string | undefined;
  readonly cwd?: string | undefined;
}

const PATH = '/usr/local/bin:/node/bin:/usr/sbin:/usr/bin';

/** Creates a root directory that stands in for a base image, with this machine's `/usr` and Node.js. */
export function createRoot(root: string): string {
  for (const folder of ['etc', 'opt', 'tmp', 'usr/local/bin'])
    mkdirSync(join(root, folder), { recursive: true });
  for (const link of ['bin', 'lib', 'lib64', 'sbin']) symlinkSync(`usr/${link}`, join(root, link));
  createEtc(join(root, 'etc'));
  return root;
}

/** Fills a directory with the least that `/etc` needs. */
export function createEtc(dir: string): void {
  const files = {
    passwd: 'root:x:0:0::/root:/bin/sh\nnode:x:1000:1000::/home/node:/bin/sh\n',
    group: 'root:x:0:\nnode:x:1000:\n',
    'nsswitch.conf': 'hosts: files\n',
    hosts: '',
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, name), text);
}

/** Returns the command line that runs a command in a sandbox. */
export function sandboxed(sandbox: Sandbox, command: readonly string[]): readonly string[] {
  const {
    root,
    isReadOnly,
    writable = {},
    readable = {},
    env,
    user,
    hostname,
    cwd = '/',
  } = sandbox;
  const bind = (flag: string, paths: Variables): readonly string[] =>
    Object.entries(paths).flatMap(([inside, outside]) => [
      // Otherwise bwrap would create a missing parent that only root can enter.
      ...['--dir', dirname(inside)],
      ...[flag, outside, inside],
    ]);
  const [uid = '', gid = ''] = user?.split(':') ?? [];
  const asUser = [tool('setpriv'), '--reuid', uid, '--regid', gid, '--groups', gid];
  return [
    ...[tool('bwrap'), '--die-with-parent', '--cap-add', 'ALL', '--bind', root, '/'],
    ...bind('--ro-bind', { '/usr': '/usr', '/node': dirname(dirname(process.execPath)) }),
    ...bind(isReadOnly ? '--ro-bind' : '--bind', { '/usr/local': join(root, 'usr/local') }),
    ...['--dev', '/dev', '--proc', '/proc'],
    ...bind('--bind', writable),
    ...bind('--ro-bind', readable),
    ...(isReadOnly ? ['--remount-ro', '/'] : []),
    ...(hostname === undefined
      ? []
      : ['--unshare-pid', '--as-pid-1', '--unshare-uts', '--hostname', hostname]),
    ...['--chdir', cwd, '--clearenv'],
    ...Object.entries({ ...env, PATH }).flatMap(([name, value]) => ['--setenv', name, value]),
    ...(user === undefined ? [] : [...asUser, '--inh-caps=-all']),
    ...command,
  ];
}

/** Returns the id of the process in a sandbox, to which a supervisor sends its signals. */
export function mainPid(sandbox: StagedProcess): number {
  const [pid] = childrenOf(sandbox);
  if (pid === undefined) throw new Error('the sandbox has no process');
  return pid;
}

/** Kills the process in a sandbox. One that has changed its user would outlive bwrap. */
export function killInside(sandbox: StagedProcess, signal: NodeJS.Signals = 'SIGKILL'): void {
  try {
    for (const pid of sandbox.running ? childrenOf(sandbox) : []) process.kill(pid, signal);
  } catch (error) {
    // It has just exited by itself.
    if (errorCode(error) !== 'ENOENT' && errorCode(error) !== 'ESRCH') throw error;
  }
}

function childrenOf({ pid }: StagedProcess): readonly number[] {
  const text = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8');
  return text.match(/\d+/g)?.map(Number) ?? [];
}

export async function endOf(process: StagedProcess): Promise<CommandEnd> {
  return { ...(await process.ended), stdout: process.stdout, stderr: process.stderr };
}

/** Expects a process to succeed, and returns its standard output. */
export async function outputOf(process: StagedProcess): Promise<string> {
  const { code, stdout, stderr } = await endOf(process);
  expect(code, `${stdout}${stderr}`).toBe(0);
  return stdout;
}
