import { expect } from 'vitest';
import type { UpgradeView } from '../../../src/cli/cluster/upgrade-view.js';
import type { KvClient } from '../../../src/client/client.js';
import { METADATA_FORMAT } from '../../../src/core/metadata/cluster-metadata.js';
import { QuorumLoad } from '../../support/processes/quorum-load.js';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { readyFacts, readyFile, whenReady } from '../../support/processes/real-node.js';
import type { CommandEnd, Stage } from '../../support/processes/stage.js';
import { earlierBuild, LAST_RELEASE, libraryFor } from '../../support/processes/earlier-build.js';

/**
 * Three real nodes of the last release that are restarted one at a time. This build's library, that
 * release's library and its router all send them load.
 */
export class RollingUpgrade {
  readonly client: KvClient;
  readonly #loads = new Map<string, QuorumLoad>();
  readonly #oldClients: KvClient[] = [];
  /** What each key that is written only once must hold; undefined after a delete. */
  readonly expected = new Map<string, string | undefined>();
  readonly #stage: Stage;
  readonly #cluster: RealCluster;
  readonly #launcher: string;

  static async from(commit: string, stage: Stage): Promise<RollingUpgrade> {
    const launcher = await earlierBuild(commit);
    const cluster = new RealCluster(stage);
    await cluster.startNode('n1', ['--init'], launcher);
    const join = ['--join', cluster.node('n1').ready.listen];
    await Promise.all(['n2', 'n3'].map((name) => cluster.startNode(name, join, launcher)));
    await cluster.settled();
    const upgrade = new RollingUpgrade(stage, cluster, launcher);
    await upgrade.#writeOnce('old');
    await upgrade.#startOldLoads();
    return upgrade;
  }

  private constructor(stage: Stage, cluster: RealCluster, launcher: string) {
    this.#stage = stage;
    this.#cluster = cluster;
    this.#launcher = launcher;
    this.client = cluster.client();
    this.#loads.set('library', new QuorumLoad(this.client, 2));
  }

  async #startOldLoads(): Promise<void> {
    const nodes = this.#cluster.endpoints();
    const flags = ['--join', nodes, '--ready-file', readyFile(this.#stage, 'r1')];
    const ports = ['--listen', '127.0.0.1:0', '--http-listen', '127.0.0.1:0'];
    const router = this.#stage.run([
      process.execPath,
      this.#launcher,
      'router',
      ...flags,
      ...ports,
    ]);
    const { listen } = (await readyFacts(this.#stage, 'r1', router)) as { readonly listen: string };
    const { connect } = await libraryFor(LAST_RELEASE);
    for (const [name, to] of Object.entries({ 'old-library': nodes, 'old-router': listen })) {
      const client = await connect(to);
      this.#oldClients.push(client);
      this.#loads.set(name, new QuorumLoad(client, 1, name));
    }
  }

  async close(): Promise<void> {
    await Promise.all([this.client, ...this.#oldClients].map((client) => client.close()));
  }

  at(name: string): string {
    return this.#cluster.node(name).ready.listen;
  }

  /** Stops a node, and writes keys that it misses. */
  async stop(name: string): Promise<void> {
    const { process } = this.#cluster.node(name);
    process.signal('SIGTERM');
    expect(await process.ended).toMatchObject({ code: 0 });
    await this.#writeOnce(`without-${name}-${this.expected.size}`);
  }

  /** Starts a stopped node at its earlier addresses, by default with this build. */
  async start(name: string, commit?: string): Promise<void> {
    const launcher = commit === undefined ? undefined : await earlierBuild(commit);
    const process = this.#cluster.respawn(name, [], launcher);
    const ready = whenReady(this.#stage, name, process);
    await Promise.race([ready, process.line(/warming up/)]);
    // At the full rate, each warm-up would last its whole 20 s.
    const loads = [...this.#loads.values()];
    await Promise.all(loads.map((load) => load.easedDuring(ready)));
    await this.#cluster.settled();
    await Promise.all(loads.map((load) => load.more(100)));
  }

  async progress(through: string): Promise<UpgradeView & { readonly code: number | null }> {
    const check = ['cluster', 'upgrade', '--check', '-e', this.at(through)];
    const { code, document } = await this.#stage.json(check);
    expect(document.error).toBeUndefined();
    return { code, ...(document.result as UpgradeView) };
  }

  /** Runs the command line of the earlier release. */
  async oldCommand(args: readonly string[]): Promise<CommandEnd> {
    return await this.#stage.command(args, { launcher: this.#launcher });
  }

  /** Stops the loads, checks that no call failed and no write is lost, and says how many were made. */
  async expectNoLoss(): Promise<string> {
    for (const [name, load] of this.#loads) {
      await load.stop();
      expect(await load.lost(), name).toEqual([]);
    }
    const reads = [...this.expected.keys()].map(
      async (key) => [key, (await this.client.get(key)).text()] as const,
    );
    expect(new Map(await Promise.all(reads))).toEqual(this.expected);
    return [...this.#loads].map(([name, load]) => `${name}: ${load.operations} calls`).join(', ');
  }

  /** Writes small and large values, and deletes some. Unlike the load, nothing overwrites a loss. */
  async #writeOnce(prefix: string): Promise<void> {
    const writes = Array.from({ length: 60 }, async (_, i) => {
      const key = `${prefix}-${i}`;
      const value = key.repeat(i % 2 === 0 ? 1 : 500);
      await this.client.put(key, value);
      if (i % 5 === 0) await this.client.delete(key);
      this.expected.set(key, i % 5 === 0 ? undefined : value);
    });
    await Promise.all(writes);
  }
}

/** What `formats` lists for a node of this build. */
export const CURRENT_FORMATS = `${METADATA_FORMAT}/2`;

/** Lists each node's metadata and data format, such as `7/2`. */
export function formats({ nodes }: UpgradeView): readonly string[] {
  return nodes.map(
    ({ metadataFormat, dataFormat }) => `${metadataFormat ?? '?'}/${dataFormat ?? '?'}`,
  );
}
