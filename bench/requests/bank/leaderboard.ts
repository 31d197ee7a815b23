import type { KvClient } from '../../../src/client/client.js';
import type { RealCluster } from '../../support/real-cluster.js';
import { figuresOf, inTurns, ratioOf } from '../serial/comparison.js';

export const DELETES = 50_000;
const PLAYERS = 100;
const TOP = 10;
const BATCH = 1_000;

/** For each board, the rank of the nth old score. Player `p` has the rank `DELETES + p * DELETES`. */
const BOARDS = {
  none: undefined,
  'among the players': (n: number) => DELETES + 1 + n * PLAYERS,
  'before the best': (n: number) => n,
};

const keyOf = (board: string, rank: number): string =>
  `{${board}}:${String(rank).padStart(8, '0')}`;

async function fill(
  client: KvClient,
  board: string,
  rankOf?: (n: number) => number,
): Promise<void> {
  const players = Array.from({ length: PLAYERS }, (_, p) => keyOf(board, (p + 1) * DELETES));
  await client.putMany(players.map((key) => [key, 'player']));
  for (let first = 0; rankOf !== undefined && first < DELETES; first += BATCH) {
    const keys = Array.from({ length: BATCH }, (_, n) => keyOf(board, rankOf(first + n)));
    await client.transact({ writes: keys.map((key) => ({ kind: 'put', key, value: 'player' })) });
    await client.transact({ writes: keys.map((key) => ({ kind: 'delete', key })) });
  }
}

/** Measures the top ten of leaderboards with deleted keys, and compares it with that of a new one. */
export async function topTen(cluster: RealCluster, durationMs: number): Promise<object[]> {
  const client = await cluster.serialClient('boards');
  try {
    for (const [board, rankOf] of Object.entries(BOARDS)) await fill(client, board, rankOf);
    const cases = Object.keys(BOARDS).map((tag) => ({
      pids: cluster.pids,
      async operate() {
        const top = await Array.fromAsync(client.scan({ tag, limit: TOP }));
        if (top.at(-1)?.keyText() !== keyOf(tag, TOP * DELETES)) throw new Error('a wrong top ten');
      },
    }));
    const rounds = await inTurns(cases, { inFlight: 1, durationMs });
    return Object.keys(BOARDS).map((deleted, at) => ({
      deleted,
      ...figuresOf(rounds[at]!),
      p50OverNone: ratioOf('p50Ms', rounds[at], rounds[0]),
    }));
  } finally {
    await client.close();
  }
}
