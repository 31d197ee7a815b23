import { describe, expect, it } from 'vitest';
import type { RepairRequest } from '../../../src/core/repair/repair-messages.js';
import { ChangingCluster, KEYS } from '../../support/cluster/changing-cluster.js';
import { faultyLinks, type LinkFault } from '../../support/cluster/link-faults.js';
import { fill, limit } from './streaming-cluster.js';

const SMALL = Array.from({ length: 900 }, (_, i) => `small${i}`);

/** Three nodes with values that are just too large for the index, and the records that they send. */
class Move {
  cluster!: ChangingCluster;
  readonly sent = { inLogOrder: 0, byKey: 0 };
  /** Nodes that decline the request for their log. */
  declining: readonly string[] = [];

  static async open(size = 3): Promise<Move> {
    const move = new Move();
    move.cluster = await ChangingCluster.of(size, 1, faultyLinks(move.#counting));
    await fill(move.cluster, SMALL, 520);
    return move;
  }

  /** Waits for the plan, and returns the records that a node holds. */
  async ended(name: string): Promise<number> {
    const { cluster } = this;
    await limit(cluster);
    await cluster.planEnds();
    const own = [...KEYS, ...SMALL].filter((key) => cluster.replicas('n1', key).includes(name));
    expect(cluster.keysOn(name)).toEqual(own.sort());
    return own.length;
  }

  readonly #counting: LinkFault = (link) => ({
    repair: async (request, remainingMs) => {
      const declines = this.declining.includes(link.remote()?.name ?? '');
      const reply = await link.repair(declines ? withoutLog(request) : request, remainingMs);
      if (reply.kind === 'scanned')
        this.sent[reply.log ? 'inLogOrder' : 'byKey'] += reply.copies.length;
      if (reply.kind === 'fetched') this.sent.byKey += reply.records.filter(Boolean).length;
      return reply;
    },
  });
}

function withoutLog({ body, ...request }: RepairRequest): RepairRequest {
  return { body: body.kind === 'scan' ? { ...body, log: undefined } : body, ...request };
}

describe('sources that give much of their small values', () => {
  it('send each once in the order of their logs to a node that joins', async () => {
    const move = await Move.open();
    await move.cluster.join('new');
    await move.cluster.change('n1', { action: 'commit' });
    const inLogOrder = await move.ended('new');
    expect(move.sent).toEqual({ inLogOrder, byKey: 0 });
  });

  it('send them to several nodes that join at once', async () => {
    const move = await Move.open();
    for (const name of ['a', 'b']) await move.cluster.join(name);
    await move.cluster.change('n1', { action: 'commit' });
    await move.ended('a');
    await move.ended('b');
    expect(move.sent.byKey).toBeLessThan(move.sent.inLogOrder / 2);
  });

  it('leave the share of a source that declines to the copy by key', async () => {
    const move = await Move.open();
    move.declining = ['n2'];
    await move.cluster.join('new');
    await move.cluster.change('n1', { action: 'commit' });
    const held = await move.ended('new');
    expect(Math.min(move.sent.inLogOrder, move.sent.byKey)).toBeGreaterThan(0);
    expect(move.sent.inLogOrder + move.sent.byKey).toBeLessThan(1.1 * held);
  });

  it.each(['new', 'n2'])('resume when %s is killed', async (victim) => {
    const move = await Move.open();
    const { cluster, sent } = move;
    await cluster.join('new');
    await limit(cluster, 64 * 1024);
    await cluster.change('n1', { action: 'commit' });
    await cluster.until(() => sent.inLogOrder > 450);
    cluster.kill(victim);
    await cluster.start(victim);
    const held = await move.ended('new');
    expect(sent.inLogOrder).toBeLessThan(1.3 * held);
    expect(sent.byKey).toBeLessThan(0.1 * held);
  });
});
