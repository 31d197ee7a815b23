import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Stage } from '../support/processes/stage.js';
import type { SpawnOptions, StagedProcess } from '../support/processes/staged-process.js';
import { tool } from './tools.js';

/**
 * A network namespace that has only loopback. Its processes can use the ports and host names of the
 * real files, because nothing else listens there and nothing can leave.
 */
export class Network {
  readonly hostsFile: string;
  readonly #stage: Stage;
  readonly #holder: StagedProcess;
  readonly #addresses = new Map<string, string>([['localhost', '127.0.0.1']]);
  #assigned = 0;

  private constructor(stage: Stage, holder: StagedProcess) {
    this.#stage = stage;
    this.#holder = holder;
    this.hostsFile = join(stage.dir, `hosts-${holder.pid}`);
    this.#writeHosts();
  }

  static async create(stage: Stage): Promise<Network> {
    requireRoot();
    const script = `${tool('ip')} link set lo up && echo up && exec sleep 3600`;
    const holder = stage.run([tool('unshare'), '--net', 'sh', '-c', script]);
    await holder.line(/^up$/);
    return new Network(stage, holder);
  }

  /** Returns an unused address, as a container gets one at each start. */
  newAddress(): string {
    this.#assigned += 1;
    return `127.0.1.${this.#assigned}`;
  }

  /** Makes a name resolve to an address, and returns the address. */
  publish(name: string, address = this.newAddress()): string {
    this.#addresses.set(name, address);
    this.#writeHosts();
    return address;
  }

  run(command: readonly string[], options?: Omit<SpawnOptions, 'home'>): StagedProcess {
    const enter = [tool('nsenter'), `--net=/proc/${this.#holder.pid}/ns/net`];
    return this.#stage.run([...enter, ...command], options);
  }

  #writeHosts(): void {
    const lines = [...this.#addresses].map(([name, address]) => `${address.padEnd(15)} ${name}\n`);
    // A lookup must never find the file empty, so it is overwritten and not truncated.
    writeFileSync(this.hostsFile, lines.join(''), { flag: lines.length > 1 ? 'r+' : 'w' });
  }
}

/** @throws Error with one line that says what to do */
export function requireRoot(): void {
  if (process.platform !== 'linux' || process.getuid?.() !== 0)
    throw new Error('this test creates namespaces and changes user: run it as root, on Linux');
}
