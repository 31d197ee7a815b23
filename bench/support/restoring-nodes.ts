import { setTimeout as sleep } from 'node:timers/promises';
import { spawnNode } from '../../test/support/processes/real-node.js';
import type { Stage } from '../../test/support/processes/stage.js';
import type { StagedProcess } from '../../test/support/processes/staged-process.js';
import { unusedAddress } from '../../test/support/processes/unused-address.js';

const FREE_PORTS = ['--peer-listen', '127.0.0.1:0', '--http-listen', '127.0.0.1:0'];

interface Restore {
  readonly dir: string;
  readonly names: readonly string[];
  readonly flagsOf?: (name: string) => readonly string[];
  /** Called ten times a second. It may throw to end the wait. */
  readonly onPoll: (pids: readonly number[]) => void;
}

/** Starts nodes with `--restore`, and waits until all accept clients. `seed` is the first one's address. */
export async function restoreByNode(
  stage: Stage,
  { dir, names, flagsOf = () => [], onPoll }: Restore,
): Promise<{ readonly seed: string; readonly nodes: readonly StagedProcess[] }> {
  const seed = await unusedAddress();
  const nodes = names.map((name, at) => {
    const flags = ['--restore', dir, at === 0 ? '--listen' : '--join', seed];
    return spawnNode(stage, name, [...flags, ...FREE_PORTS, ...flagsOf(name)]);
  });
  while (!nodes.every(({ stdout, stderr }) => (stdout + stderr).includes('restore has ended'))) {
    const ended = nodes.find(({ running }) => !running);
    if (ended !== undefined) throw new Error(ended.stderr);
    onPoll(nodes.map(({ pid }) => pid));
    await sleep(100);
  }
  return { seed, nodes };
}
