import { join } from 'node:path';
import { FIRST_NODES, oldBuild, ON_VOLUME, type Cluster } from './cluster.js';
import type { Build, Outage, Server } from './server.js';

interface Scene {
  readonly cluster: Cluster;
  /** The node that a fault hits. */
  readonly node: Server;
  /** Announces a step of the event. */
  readonly step: (text: string) => void;
  /** Waits for the length of a fault. */
  readonly hold: () => Promise<void>;
}

export interface EventKind {
  readonly name: string;
  readonly isFault: boolean;
  /** An event that must run too, so that this one can repeat. */
  readonly needs?: string;
  /** `done` is the share of the run's calls that have ended. */
  readonly isDue?: (cluster: Cluster, done: number) => boolean;
  readonly run: (scene: Scene) => Promise<void>;
}

/** `kv bench` fills a namespace and drops it. This one is large enough for the log to be collected. */
const DROPPED = '--keys 10000 --value-size 2KiB --rate 10 --warmup 0s --duration 1s'.split(' ');

/** The share of a run after which the upgrade is finished. */
const FINISH_AFTER = 1 / 3;

/** One round. The events between `join` and `decommission` have a fourth node. */
export const EVENTS: readonly EventKind[] = [
  {
    name: 'downgrade',
    isFault: false,
    needs: 'upgrade',
    // The cluster is formed on the old release.
    isDue: ({ nodes, isFinished }) => !isFinished && nodes.some(({ isOld }) => !isOld),
    run: async (scene) => roll(scene, await oldBuild()),
  },
  {
    name: 'upgrade',
    isFault: false,
    needs: 'downgrade',
    isDue: ({ isFinished }) => !isFinished,
    run: roll,
  },
  {
    name: 'finish',
    isFault: false,
    needs: 'upgrade',
    // A downgrade is only possible before it, and a transfer only after it.
    isDue: ({ isFinished }, done) => !isFinished && done >= FINISH_AFTER,
    run: finishUpgrade,
  },
  { name: 'kill', isFault: true, run: kill },
  { name: 'restart', isFault: false, run: roll },
  { name: 'pause', isFault: true, run: pause },
  { name: 'cut', isFault: true, run: cutLink },
  { name: 'repair', isFault: false, run: ({ cluster }) => cluster.command('repair') },
  { name: 'freeze', isFault: true, run: freeze },
  { name: 'join', isFault: false, needs: 'decommission', run: addNode },
  { name: 'isolate', isFault: true, run: isolate },
  {
    name: 'backup',
    isFault: false,
    run: ({ cluster }) => cluster.command('backup', 'create', join(cluster.dir, 'backups')),
  },
  { name: 'decommission', isFault: false, needs: 'join', run: decommission },
];

/**
 * Stops each node as soon as the one before has written its ready file. An upgrade first asks whether
 * that is safe, as `kv cluster restart` does in the manual's procedure. A node that changes its release
 * stops in the middle of a cleanup.
 */
async function roll({ cluster, step }: Scene, build: Build = cluster.build): Promise<void> {
  for (const node of cluster.nodes) {
    if (node.isOld) await cluster.command('node', 'safe-to-stop', node.name, '--wait');
    if (node.isOld !== build.isOld) {
      step('dropping a namespace');
      await cluster.command('bench', ...DROPPED);
    }
    step(`stopping ${node.name}`);
    await node.stop('SIGTERM');
    step(`starting ${node.name}`);
    await cluster.restart(node, build);
  }
}

async function finishUpgrade({ cluster }: Scene): Promise<void> {
  await cluster.command('cluster', 'upgrade', '--finish');
  await cluster.settled();
  cluster.isFinished = true;
}

async function addNode({ cluster, step }: Scene): Promise<void> {
  step('starting a node');
  await cluster.addNode(cluster.build);
  await cluster.settled();
  step('moving data');
  await cluster.command('cluster', 'commit', '--yes');
}

async function decommission({ cluster, step }: Scene): Promise<void> {
  const node = cluster.nodes[FIRST_NODES]!;
  step(`${node.name} leaves`);
  node.mayExit = true;
  await cluster.command('node', 'decommission', node.name, '--confirm', node.name);
  await node.process.ended;
  cluster.nodes.pop();
}

async function kill(scene: Scene): Promise<void> {
  const { cluster, node, step } = scene;
  await outage(scene, 'killed', () => node.stop('SIGKILL'));
  step(`starting ${node.name}`);
  await cluster.restart(node);
}

async function pause(scene: Scene): Promise<void> {
  await outage(scene, 'paused', () => scene.node.process.signal('SIGSTOP'));
  scene.node.process.signal('SIGCONT');
}

/** Clients still reach the node. */
async function isolate(scene: Scene): Promise<void> {
  const { cluster, node } = scene;
  const peers = cluster.nodes.filter((other) => other !== node);
  await outage(scene, 'isolated', () => cluster.cut(node, peers));
  cluster.cut(node, []);
}

async function cutLink({ cluster, node, step, hold }: Scene): Promise<void> {
  const peer = cluster.nodes[(cluster.nodes.indexOf(node) + 1) % cluster.nodes.length]!;
  step(`no link between ${node.name} and ${peer.name}`);
  cluster.cut(node, [peer]);
  await hold();
  cluster.cut(node, []);
}

async function freeze({ cluster: { volume }, step, hold }: Scene): Promise<void> {
  if (volume === undefined) throw new Error('there is no volume to freeze');
  step(`disk of ${ON_VOLUME} frozen`);
  await volume.setFrozen(true);
  await hold();
  await volume.setFrozen(false);
}

async function outage(
  { node, step, hold }: Scene,
  cause: Outage['cause'],
  begin: () => unknown,
): Promise<void> {
  const period = { cause, endMs: Infinity };
  step(`${node.name} ${cause}`);
  node.outage = period;
  await begin();
  await hold();
  period.endMs = performance.now();
}
