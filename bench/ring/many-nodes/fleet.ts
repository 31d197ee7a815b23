import { appendFileSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { KvClient } from '../../../src/client/client.js';
import type { EventView } from '../../../src/core/views/event-views.js';
import { eachAtOnce } from '../../../src/stdx/at-once.js';
import { RealCluster } from '../../../test/support/processes/real-cluster.js';
import { readyFile } from '../../../test/support/processes/real-node.js';
import { Stage } from '../../../test/support/processes/stage.js';
import { defaultEnvironment } from '../../support/real-cluster.js';
import { restoreByNode } from '../../support/restoring-nodes.js';

export const RACKS = 3;
export const NODES_PER_HOST = 3;
/** The longest wait for one step. */
const STEP_MS = 600_000;
/** All hosts share this machine's cores, so more starts at once would starve the running nodes. */
const STARTS_AT_ONCE = 2;
const BALLAST_BYTES = 64 * 1024 * 1024;

/** A node of host `h4` is named `h4-1`, `h4-2` or `h4-3`. */
export function nodesOf(host: number, count = NODES_PER_HOST): readonly string[] {
  return Array.from({ length: count }, (_, i) => `h${host}-${i + 1}`);
}

export function rackOf(name: string): string {
  return `r${((parseInt(name.slice(1)) - 1) % RACKS) + 1}`;
}

function flagsOf(name: string): readonly string[] {
  const place = ['--host', name.split('-')[0]!, '--rack', rackOf(name)];
  return [...place, '--memory', '512MiB', '--warm-up', '0'];
}

/** Real nodes on named hosts and racks, each of which counts as alive once it is ready. */
export class Fleet {
  readonly stage: Stage;
  readonly nodes: RealCluster;
  readonly #lives: { readonly name: string; readonly fromMs: number; toMs: number }[] = [];
  #client: KvClient | undefined;

  constructor(parent: string, gossipMs: number) {
    const env = { ...defaultEnvironment(), KV_NODE_GOSSIP_INTERVAL: `${gossipMs}ms` };
    this.stage = new Stage(parent, { env });
    this.nodes = new RealCluster(this.stage);
    process.prependOnceListener('exit', () => void this.stage.stop('SIGKILL'));
  }

  /** The address of a node that never fails. */
  get endpoint(): string {
    return this.nodes.node('h1-1').ready.listen;
  }

  get client(): KvClient {
    return (this.#client ??= this.nodes.client([this.nodes.node('h1-1').client]));
  }

  living(): readonly string[] {
    return this.#lives.filter(({ toMs }) => toMs === Infinity).map(({ name }) => name);
  }

  /** Starts new nodes or killed ones. The first of all creates the cluster. */
  async start(names: readonly string[]): Promise<void> {
    const startOne = async (name: string): Promise<void> => {
      const seed = this.#lives.length === 0 ? ['--init'] : ['--join', this.endpoint];
      const isKnown = this.#lives.some((life) => life.name === name);
      await this.nodes[isKnown ? 'restart' : 'startNode'](name, [...flagsOf(name), ...seed]);
      // A new node writes its ballast in its second minute, which would count as idle cost.
      const ballast = join(this.stage.dir, name, 'ballast');
      appendFileSync(ballast, '');
      truncateSync(ballast, BALLAST_BYTES);
      this.#noteAlive(name);
    };
    await startOne(names[0]!);
    await eachAtOnce(names.slice(1), STARTS_AT_ONCE, startOne);
  }

  async restore(dir: string, names: readonly string[]): Promise<void> {
    const onPoll = deadline('the restore');
    const { nodes } = await restoreByNode(this.stage, { dir, names, flagsOf, onPoll });
    for (const [at, name] of names.entries()) {
      await this.nodes.adopt(name, nodes[at]!);
      this.#noteAlive(name, statSync(readyFile(this.stage, name)).mtimeMs);
    }
  }

  /** Signals nodes, and returns the milliseconds until all others have them down, or up again. */
  async signal(
    names: readonly string[],
    signal: 'SIGKILL' | 'SIGSTOP' | 'SIGCONT',
  ): Promise<number> {
    const others = this.living().filter((name) => !names.includes(name));
    const wanted = signal === 'SIGCONT' ? 'up' : 'down';
    const startMs = Date.now();
    for (const name of names) {
      this.nodes.node(name).process.signal(signal);
      if (wanted === 'up') this.#noteAlive(name);
      else
        for (const life of this.#lives)
          if (life.name === name) life.toMs = Math.min(life.toMs, startMs);
    }
    const check = deadline(`the news that ${names[0]} is ${wanted}`);
    let lastMs = startMs;
    for (const other of others)
      for (;;) {
        const events = (await this.#eventsOf(other, startMs)).filter(
          ({ reason }) => reason === wanted,
        );
        const times = names.map(
          (name) => events.find(({ subject }) => subject === name)?.atMs ?? 0,
        );
        lastMs = Math.max(lastMs, ...times);
        if (!times.includes(0)) break;
        check();
        await sleep(1_000);
      }
    return lastMs - startMs;
  }

  /** Returns the events in which a node called a living one down. */
  async falseDeaths(sinceMs: number): Promise<readonly EventView[]> {
    const events: EventView[] = [];
    for (const name of this.living()) events.push(...(await this.#eventsOf(name, sinceMs)));
    return events.filter(
      ({ reason, subject, atMs }) =>
        reason === 'down' &&
        this.#lives.some(
          ({ name, fromMs, toMs }) => name === subject && fromMs < atMs && atMs < toMs,
        ),
    );
  }

  /** Runs a command on the cluster. @throws Error if it fails or takes too long */
  async kv(...args: readonly string[]): Promise<void> {
    const command = this.stage.kv([...args, '-e', this.endpoint, '--timeout', '5m']);
    const timer = setTimeout(() => command.signal('SIGKILL'), STEP_MS);
    const { code } = await command.ended;
    clearTimeout(timer);
    if (code === 0) return;
    const output = (command.stdout + command.stderr).slice(-1_000);
    throw new Error(`kv ${args.join(' ')} ${code === null ? 'timed out' : 'failed'}: ${output}`);
  }

  async healthy(): Promise<void> {
    const count = String(this.living().length);
    await this.kv('status', '--until', 'healthy', '--nodes', count, '--interval', '5s');
  }

  async stop(): Promise<void> {
    await this.#client?.close();
    await this.stage.clear();
  }

  #noteAlive(name: string, fromMs = Date.now()): void {
    this.#lives.push({ name, fromMs, toMs: Infinity });
  }

  #eventsOf(name: string, sinceMs: number): Promise<readonly EventView[]> {
    const selection = { limit: 5_000, sinceMs, severities: [], kinds: ['gossip'] };
    return this.client
      .askNode(this.nodes.node(name).client, (calls, ms) =>
        calls.events({ limit: 1, selection }, ms),
      )
      .then((events) => events.filter(({ atMs }) => atMs >= sinceMs));
  }
}

/** Returns a function that throws once a step has had its time. */
function deadline(step: string): () => void {
  const endMs = performance.now() + STEP_MS;
  return () => {
    if (performance.now() > endMs) throw new Error(`timed out waiting for ${step}`);
  };
}
