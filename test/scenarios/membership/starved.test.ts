import { expect, it } from 'vitest';
import { GossipCluster } from '../../support/membership/gossip-cluster.js';

/** The turns of the event loop that a message takes, generously, as on a link that is still being dialled. */
const TURNS = { reading: 3, writing: 2 };

interface Starvation {
  readonly size: number;
  readonly intervalMs: number;
  readonly turnMs: number;
}

/** Returns a cluster in which each turn of n2 takes `turnMs`, and a function that lets rounds pass. */
async function starved({ size, intervalMs, turnMs }: Starvation) {
  const cluster = new GossipCluster(size);
  for (let i = 1; i <= size; i++) cluster.start(`n${i}`, { intervalMs });
  await cluster.scheduler.advance(10 * intervalMs);
  const turnsOf = (from: string, to: string): number =>
    (from === 'n2' ? TURNS.writing : 0) + (to === 'n2' ? TURNS.reading : 0);
  cluster.network.options = {
    loss: () => 0,
    latencyMs: (from, to) => 0.2 + Math.max(0, turnsOf(from, to) - 0.5) * turnMs,
  };
  const { process } = cluster.node('n2');
  const run = async (rounds: number): Promise<void> => {
    for (let ms = 0; ms < rounds * intervalMs; ms += turnMs) {
      process.pause();
      await cluster.scheduler.advance(turnMs - 1);
      process.resume();
      await cluster.scheduler.advance(1);
    }
  };
  return { cluster, run };
}

it.each<Starvation>([
  { size: 3, intervalMs: 1_000, turnMs: 700 },
  { size: 12, intervalMs: 1_000, turnMs: 700 },
  { size: 48, intervalMs: 3_000, turnMs: 1_500 },
])(
  'none of $size nodes is marked down while one of them takes $turnMs ms for each turn',
  async (starvation) => {
    const { cluster, run } = await starved(starvation);
    await run(20);
    expect(cluster.eventsWith('down:')).toEqual([]);
  },
);

it('a starved node that hears nothing is still marked down', async () => {
  const { cluster, run } = await starved({ size: 3, intervalMs: 1_000, turnMs: 700 });
  await run(5);
  for (const { name } of cluster.others('n2')) cluster.network.cut(name, 'n2');
  await run(16);
  expect(['n1', 'n3'].map((name) => cluster.sees(name, 'n2'))).toEqual(['down', 'down']);
});
