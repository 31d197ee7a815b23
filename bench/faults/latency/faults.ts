import { execFileSync, spawn } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { expected } from '../../../src/core/errors.js';
import type { SlowCause } from '../../../src/core/latency/latency-views.js';
import { endpointOf } from '../../../test/support/processes/real-node.js';
import type { Target } from './cluster.js';

/** Whatever would outlive the benchmark is undone before the first await. */
export type Undo = () => unknown;

export interface Fault {
  readonly cause: SlowCause;
  /** The work falls on other replicas too, so they may be named beside the node. */
  readonly isShared?: boolean;
  /** Starts the fault, with a random strength. */
  readonly start: (target: Target) => Undo;
}

export const FAULTS: Readonly<Record<string, Fault>> = {
  sync: { cause: 'slow-disk', start: (target) => slowDisk(target, randomInt(15, 60), 0) },
  quota: { cause: 'cpu-quota', start: quota },
  read: { cause: 'disk-reads', start: (target) => slowDisk(target, 0, randomInt(8, 30)) },
  spinners: { cause: 'cpu-shortage', start: spinners },
  thread: { cause: 'thread-full', start: (target) => occupy(target, `spin ${randomInt(3, 30)}`) },
  garbage: {
    cause: 'garbage-collection',
    start: (target) => occupy(target, `allocate ${randomInt(15_000, 30_000)}`),
  },
  pause: { cause: 'paused', start: pauses },
  scan: {
    cause: 'background',
    isShared: true,
    start: ({ pinned }) =>
      repeat(4, async (isOver) => {
        for await (const entry of pinned.scan()) if (isOver()) return entry;
        return undefined;
      }),
  },
  hot: {
    cause: 'hot-key',
    start: ({ pinned }) => {
      const value = randomBytes(4_000);
      return repeat(randomInt(200, 400), () => pinned.put('hot', value));
    },
  },
  large: {
    cause: 'large-values',
    start: ({ pinned }) => {
      const value = randomBytes(randomInt(500_000, 1_000_000));
      return repeat(2, () => pinned.put(`large${randomInt(20)}`, value, { namespace: 'large' }));
    },
  },
  contention: {
    cause: 'contention',
    start: ({ pinned }) =>
      repeat(randomInt(32, 128), () => pinned.put('one', 'v', { namespace: 'serial' })),
  },
  script: { cause: 'background', start: scripts },
  link: {
    cause: 'slow-link',
    start: ({ link }) => {
      link.delayMs = randomInt(10, 40);
      return () => (link.delayMs = 0);
    },
  },
};

function slowDisk(target: Target, writeMs: number, readMs: number): Undo {
  target.delayDisk(writeMs, readMs);
  return () => target.delayDisk(0, 0);
}

function occupy(target: Target, work: string): Undo {
  target.occupy(work);
  return () => target.occupy('');
}

function repeat(callers: number, call: (isOver: () => boolean) => Promise<unknown>): Undo {
  let isOver = false;
  const running = Array.from({ length: callers }, async () => {
    while (!isOver) await call(() => isOver).catch(expected);
  });
  return () => {
    isOver = true;
    return Promise.all(running);
  };
}

function scripts({ ready }: Target): Undo {
  const socket = connect(endpointOf(ready.redis ?? ''));
  const send = (): void => void socket.write('EVAL "for i = 1, 3000000 do end" 0\r\n');
  socket.on('connect', send).on('data', send);
  return () => socket.destroy();
}

function pauses({ process: { pid } }: Target): Undo {
  const lengthsMs = { SIGSTOP: randomInt(40, 700), SIGCONT: randomInt(100, 350) };
  let timer: NodeJS.Timeout;
  const send = (signal: keyof typeof lengthsMs): void => {
    process.kill(pid, signal);
    timer = setTimeout(send, lengthsMs[signal], signal === 'SIGSTOP' ? 'SIGCONT' : 'SIGSTOP');
  };
  send('SIGSTOP');
  return () => {
    clearTimeout(timer);
    process.kill(pid, 'SIGCONT');
  };
}

function spinners({ process: { pid } }: Target): Undo {
  const all =
    /Cpus_allowed_list:\s+(\S+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1] ?? '0';
  const core = String(parseInt(all));
  const pin = (cores: string): unknown => execFileSync('taskset', ['-apc', cores, String(pid)]);
  pin(core);
  const loop = `while kill -0 ${process.pid}; do :; done`;
  // The kernel may share a core by session, so each gets its own.
  const children = Array.from({ length: randomInt(6, 14) }, () =>
    spawn('taskset', ['-c', core, 'sh', '-c', loop], { stdio: 'ignore', detached: true }),
  );
  return () => {
    for (const child of children) child.kill('SIGKILL');
    pin(all);
  };
}

/** Moves the node into a new child of its own cgroup. */
function quota({ process: { pid } }: Target): Undo {
  const isVersion1 = existsSync('/sys/fs/cgroup/cpu/cpu.cfs_quota_us');
  const line = isVersion1 ? /^\d+:cpu(?:,cpuacct)?:(.*)$/m : /^0::(.*)$/m;
  const path = line.exec(readFileSync(`/proc/${pid}/cgroup`, 'utf8'))?.[1] ?? '';
  const parent = join('/sys/fs/cgroup', isVersion1 ? 'cpu' : '', path);
  const group = join(parent, `kv-bench-${pid}`);
  mkdirSync(group);
  try {
    const micros = String(randomInt(4_000, 8_000));
    writeFileSync(join(group, isVersion1 ? 'cpu.cfs_quota_us' : 'cpu.max'), micros);
    writeFileSync(join(group, 'cgroup.procs'), String(pid));
  } catch (cause) {
    rmdirSync(group);
    throw new Error(`cannot set a CPU quota below ${parent}`, { cause });
  }
  return () => {
    if (existsSync(`/proc/${pid}`)) writeFileSync(join(parent, 'cgroup.procs'), String(pid));
    rmdirSync(group);
  };
}
