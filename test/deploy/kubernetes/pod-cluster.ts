import { expect } from 'vitest';
import type { StatusView } from '../../../src/core/views/status-views.js';
import { defined } from '../../support/defined.js';
import type { StagedProcess } from '../../support/processes/staged-process.js';
import { killInside, outputOf } from '../sandbox.js';
import { POLL } from './control-plane.js';
import type { Kubelet } from './kubelet.js';
import type { Platform } from './platform.js';

export const FIVE = ['kv-0', 'kv-1', 'kv-2', 'kv-3', 'kv-4'];

/** The release `kv`, with up to five running nodes and a client that keeps using them. */
export class PodCluster {
  readonly #platform: Platform;
  readonly #kubelet: Kubelet;
  #load: StagedProcess | undefined;

  constructor(platform: Platform, kubelet: Kubelet) {
    this.#platform = platform;
    this.#kubelet = kubelet;
  }

  get hasLoad(): boolean {
    return this.#load !== undefined;
  }

  logOf(name: string): string {
    const { starts } = this.#kubelet.pod(name);
    return starts.map(({ stdout, stderr }) => stdout + stderr).join('');
  }

  printLogs(): void {
    for (const name of this.#kubelet.pods.keys())
      console.error(name, this.logOf(name).slice(-3_000));
    console.error(this.#kubelet.hookErrors);
  }

  machineOf(name: string): string {
    return defined(this.#kubelet.pod(name).sandbox.pod.spec.nodeName);
  }

  ready(): string[] {
    return FIVE.filter((name) => this.#kubelet.pods.get(name)?.isReady);
  }

  async status(): Promise<StatusView> {
    const text = await this.#platform.site.shell('kv status --json');
    return (JSON.parse(text) as { result: StatusView }).result;
  }

  async healthy(nodes: number): Promise<void> {
    await expect.poll(() => this.ready(), POLL).toEqual(FIVE.slice(0, nodes));
    await this.#platform.site.shell(
      `kv status --until healthy --nodes ${nodes} --interval 500ms --timeout 2m`,
    );
  }

  /** Installs five pods as the manual says, with the certificates that it issues for growing. */
  async installFive(): Promise<void> {
    await this.#platform.manual('install', 0, -2);
    await this.#platform.manual('grow', 0, 2);
    await this.#platform.manual('install', -2);
  }

  async startLoad(nodes: number): Promise<void> {
    await this.healthy(nodes);
    this.#load = this.#platform.site.start('exec node test/deploy/kubernetes/load.mjs');
    await this.#load.line(/loaded/);
  }

  /** Ends the load, which reads all that it wrote. */
  async endLoad(): Promise<void> {
    killInside(defined(this.#load), 'SIGTERM');
    expect(await outputOf(defined(this.#load))).toContain('calls succeeded');
  }

  /**
   * Returns the sets of nodes that were away together during some work. A client rides out a short
   * loss of a quorum, so the load alone would not show one.
   */
  async outagesOf(work: () => Promise<unknown>): Promise<string[][]> {
    await work();
    expect(this.#load?.running, this.#load?.stderr).toBe(true);
    return this.#kubelet.outages.splice(0);
  }

  async expectEviction(name: string, outcome: RegExp): Promise<void> {
    const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } };
    const evict = () =>
      this.#platform.plane
        .call('POST', `pods/${name}/eviction?dryRun=All`, eviction)
        .then(() => 'allowed', String);
    await expect.poll(evict, POLL).toMatch(outcome);
  }

  /** Loses the machines of these pods, and expects every range to keep its quorum. */
  async expectToSurvive(lost: readonly string[]): Promise<void> {
    for (const name of lost) this.#kubelet.loseMachineOf(name);
    const outcome = async () => {
      const { nodes, ranges } = await this.status();
      const down = nodes.filter(({ liveness }) => liveness === 'down').map(({ name }) => name);
      return { down: down.sort(), noQuorum: ranges.noQuorum };
    };
    await expect.poll(outcome, { ...POLL, interval: 2_000 }).toEqual({ down: lost, noQuorum: 0 });
  }
}
