import { chmodSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { shellBlocksOf } from '../support/docs/pages.js';
import type { Stage } from '../support/processes/stage.js';
import { ROOT, type StagedProcess } from '../support/processes/staged-process.js';
import type { Image } from './image.js';
import { Network } from './network.js';
import { killInside, mainPid, outputOf, sandboxed, type Sandbox } from './sandbox.js';

/** A node as its supervisor runs it. */
export interface Member {
  /** Starts the process, with the same volumes each time. */
  start(): StagedProcess;
  /** Runs the checks that the supervisor runs. */
  isReady(): Promise<boolean>;
}

/** A place to deploy the image, with a network and an operator's shell. */
export class Site {
  readonly image: Image;
  readonly network: Network;
  /** The operator's home directory, which the shell sees as `/root`. */
  readonly home: string;
  readonly #stage: Stage;
  readonly #started: StagedProcess[] = [];

  private constructor(stage: Stage, image: Image, network: Network) {
    this.#stage = stage;
    this.image = image;
    this.network = network;
    this.home = this.directory(0o700);
  }

  static async create(stage: Stage, image: Image): Promise<Site> {
    return new Site(stage, image, await Network.create(stage));
  }

  /** Creates an empty directory that root owns. */
  directory(mode: number): string {
    const dir = mkdtempSync(join(this.#stage.dir, 'volume-'));
    chmodSync(dir, mode);
    return dir;
  }

  /** Runs a command on the image's read-only files, in the network. */
  run(command: readonly string[], sandbox: Omit<Sandbox, 'root' | 'isReadOnly'>): StagedProcess {
    const readable = {
      ...this.image.mounts,
      ...sandbox.readable,
      '/etc/hosts': this.network.hostsFile,
    };
    const whole = { ...sandbox, readable, root: this.image.root, isReadOnly: true };
    const started = this.network.run(sandboxed(whole, command));
    this.#started.push(started);
    return started;
  }

  /** Kills every process, and clears the stage. */
  async clear(): Promise<void> {
    for (const started of this.#started) killInside(started);
    await this.#stage.clear();
  }

  /** Runs a script as the operator, in the project's root, and returns its output. */
  async shell(script: string, writable: Sandbox['writable'] = {}): Promise<string> {
    return await outputOf(this.start(script, writable));
  }

  /** Like `shell`, but returns the running script. */
  start(script: string, writable: Sandbox['writable'] = {}): StagedProcess {
    const sandbox = {
      writable: { '/root': this.home, '/tmp': this.directory(0o1777), ...writable },
      readable: { '/project': ROOT },
      // Helm and kubectl end too soon to gain from collecting garbage.
      env: { HOME: '/root', GOGC: '800' },
      cwd: '/project',
    };
    return this.run(['bash', '-euo', 'pipefail', '-c', script], sandbox);
  }
}

/** Returns the commands in a section of the manual, if they include a `kv` command. */
export function commandsOf(section: string): string {
  const blocks = shellBlocksOf(section.replace(/#.*/, '')).filter(
    (block) => block.isScript && block.section === section,
  );
  expect(blocks, section).not.toEqual([]);
  return blocks.flatMap(({ lines }) => lines).join('\n');
}

/** Stops a process as every supervisor does, and expects it to drain. */
export async function stop(process: StagedProcess): Promise<void> {
  globalThis.process.kill(mainPid(process), 'SIGTERM');
  expect(await outputOf(process)).toContain('drained and stopped');
}

/**
 * Expects three members to form a cluster, and to keep serving while the first one restarts.
 * Returns their processes.
 */
export async function expectCluster(
  site: Site,
  members: readonly Member[],
  endpoints: string,
): Promise<readonly StagedProcess[]> {
  const [first, ...others] = members;
  if (first === undefined) throw new Error('there are no members');
  const shell = (script: string) => site.shell(`export KV_ENDPOINTS=${endpoints}\n${script}`);
  const healthy = 'kv status --until healthy --nodes 3 --interval 250ms --timeout 20s >&2';

  const alone = first.start();
  await alone.line(/waiting for/);
  expect(await first.isReady()).toBe(false);
  const rest = others.map((member) => member.start());
  await Promise.all([alone, ...rest].map((process) => process.line(/serving clients on/)));
  await shell(`${healthy}; kv put before 1 -c all`);
  for (const member of members) expect(await member.isReady()).toBe(true);

  await stop(alone);
  expect(await first.isReady()).toBe(false);
  await shell('kv put during 2');

  const again = first.start();
  await again.line(/serving clients on/);
  expect(await shell(`${healthy}; kv get before -c all; kv get during -c all`)).toBe('12');
  expect(await first.isReady()).toBe(true);
  return [again, ...rest];
}

/** Expects a router to serve the cluster of `expectCluster`, and then to drain. */
export async function expectRouter(
  site: Site,
  router: StagedProcess,
  flags: string,
): Promise<void> {
  await router.line(/listening for clients on/);
  expect(await site.shell(`kv put routed 3 ${flags} >&2; kv get before ${flags}`)).toBe('1');
  await stop(router);
}
