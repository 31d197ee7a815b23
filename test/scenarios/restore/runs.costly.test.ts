import { assert, describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { NAMESPACE_MODES } from '../../../src/core/metadata/cluster-metadata.js';
import { namespaceNamed } from '../../../src/core/metadata/namespaces.js';
import { SLOT_COUNT, tokenOf } from '../../../src/core/ring/token.js';
import { DATA_KEYS, encodeDataKey } from '../../../src/core/version/data-key.js';
import { encodeRecord } from '../../../src/core/version/record-codec.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { faultyLinks, type LinkFault } from '../../support/cluster/link-faults.js';
import {
  EAST,
  keysOf,
  LinkedCentres,
  VALUE_BYTES,
  WEST,
} from '../../support/cluster/linked-centres.js';
import { RepairingNode } from '../../support/repair/repairing-node.js';
import { nowOf } from '../../support/restore/backup-dir.js';

const KEYS = keysOf(40).toSorted();

/** Sends one batch of a restore to n1. */
function load(cluster: LinkedCentres, name = 'default', valueBytes = 10): Promise<void> {
  const { clusterId, namespaces } = cluster.view('n1').metadata;
  const namespaceId = namespaceNamed(namespaces, name).id;
  const version = { ms: nowOf(cluster), logical: 0, writerHi: 1, writerLo: 0 };
  const value = new Uint8Array(valueBytes);
  const records = KEYS.map((key) => ({ key: utf8Encode(key), value, sibling: 0 }));
  const batch = { clusterId, namespaceId, version, records };
  return cluster.run(cluster.at('n1').node.restore.load(batch, 18_000));
}

/** Opens three nodes, and counts the runs and the single restored records that their links carry. */
async function watched(
  ...faults: readonly LinkFault[]
): Promise<{ cluster: LinkedCentres; sent: { runs: number; singles: number } }> {
  const sent = { runs: 0, singles: 0 };
  const counting: LinkFault = (link) => ({
    repair: (request, ms) => {
      if (request.body.kind === 'apply' && request.body.restores === true) sent.runs += 1;
      return link.repair(request, ms);
    },
    data: (request, ms, done) => {
      if (request.kind === 'write' && request.repair) sent.singles += 1;
      link.data(request, ms, done);
    },
  });
  return { cluster: await LinkedCentres.open(3, faultyLinks(...faults, counting)), sent };
}

/** Answers runs in place of the nodes, for as long as `reply` returns something. */
function answering(reply: (host: string) => Promise<never> | undefined): LinkFault {
  return (link) => ({
    repair: (request, ms) =>
      (request.body.kind === 'apply' ? reply(link.address.host) : undefined) ??
      link.repair(request, ms),
  });
}

function expectEverywhere(cluster: LinkedCentres): void {
  expect(EAST.map((name) => cluster.keysOn(name))).toEqual(EAST.map(() => KEYS));
}

describe('a batch of a restore', () => {
  it.each(NAMESPACE_MODES)('reaches each replica as one run in %s mode', async (mode) => {
    const { cluster, sent } = await watched();
    await cluster.create('app', { mode });
    await load(cluster, 'app');
    expect(sent).toEqual({ runs: 2, singles: 0 });
    expectEverywhere(cluster);
  });

  it('reaches a replica that was down through hints', async () => {
    const { cluster, sent } = await watched();
    await cluster.lose('n3');
    await load(cluster);
    expect(sent).toEqual({ runs: 1, singles: 0 });
    await cluster.run(cluster.start('n3'));
    await cluster.stored(['n3'], KEYS);
    expect(sent.runs).toBe(1);
  });

  it('goes on without a replica that does not reply, and keeps hints for it', async () => {
    const silent = new Promise<never>(() => undefined);
    const { cluster, sent } = await watched(
      answering((host) => (host === 'n3' ? silent : undefined)),
    );
    await load(cluster);
    await cluster.stored(['n3'], KEYS);
    await load(cluster);
    expect(sent).toEqual({ runs: 2, singles: 2 * KEYS.length });
  });

  it('is sent again to replicas whose queues were full', async () => {
    let refusals = 4;
    const full = (): Promise<never> => Promise.reject(new KvError('KV_OVERLOADED', 'full'));
    const { cluster, sent } = await watched(answering(() => (refusals-- > 0 ? full() : undefined)));
    await load(cluster);
    expect(sent).toEqual({ runs: 6, singles: 0 });
    expectEverywhere(cluster);
  });

  it('becomes single writes if its run misses the quorum', async () => {
    const fenced = (): Promise<never> => Promise.reject(new KvError('KV_EPOCH_CHANGED', 'moved'));
    const { cluster, sent } = await watched(answering(fenced));
    await load(cluster);
    expect(sent).toEqual({ runs: 2, singles: 2 * KEYS.length });
  });

  it('crosses once to another data centre, and waits for its quorum', async () => {
    const cluster = await LinkedCentres.open(6);
    await cluster.create('both', { replication: { east: 3, west: 3 } });
    const copies = await cluster.copiesDuring(KEYS, () => load(cluster, 'both', VALUE_BYTES));
    expect(copies).toBeLessThan(1.2);
    expect(WEST.map((name) => cluster.keysOn(name))).toEqual(WEST.map(() => KEYS));
    await cluster.create('more', { replication: { east: 3, west: 3 } });
    cluster.cut(EAST, WEST);
    await expect(load(cluster, 'more')).rejects.toThrow(KvError);
  });

  it.each(['prepare', 'write-both', 'read-new'])(
    'is kept if its only replica changes meanwhile, in step %s',
    async (step) => {
      const cluster = await LinkedCentres.open(2);
      await cluster.create('one', { replication: { east: 1 } });
      await cluster.change('n1', { action: 'leave', node: 'n2' }, { checks: 'skip', commit: true });
      const plan = cluster.view('n1').metadata.plan?.id;
      assert(plan !== undefined);
      await cluster.stepped('n1', step);
      await cluster.change('n1', { action: 'pause', plan });
      await load(cluster, 'one');
      await cluster.change('n1', { action: 'resume', plan });
      await cluster.planEnds();
      expect(cluster.keysOn('n1')).toEqual(KEYS);
    },
  );
});

describe('a replica', () => {
  const key = utf8Encode('k');
  const dataKey = encodeDataKey({ namespace: 1, token: tokenOf(key), key });
  const version = { ms: 1, logical: 0, writerHi: 1, writerLo: 0 };
  const record = encodeRecord(dataKey, { version, tombstone: false, value: key });
  const body = { kind: 'apply', copies: [{ dataKey, record }], drops: [], restores: true } as const;

  it('does not confirm a run if the owners changed while it was stored', async () => {
    const node = await RepairingNode.open(3);
    const { epoch, members } = node.metadata;
    const reply = node.respond({ epoch, namespace: 1, body }, 1_000);
    node.change({ kind: 'remove', nodeId: members[2]!.nodeId });
    await expect(node.under.scheduler.settle(reply, 1_000)).rejects.toMatchObject({
      code: 'KV_EPOCH_CHANGED',
    });
  });

  it.each([
    [true, 5],
    [false, 0],
  ])(
    'resets its watermark only for an old record of a repair (restores: %s)',
    async (restores, ms) => {
      const node = await RepairingNode.open(3);
      const { scheduler, store } = node.under;
      await scheduler.settle(
        store.watermarks.raise(1, [{ from: 0, to: SLOT_COUNT }], { deletedMs: 5 }),
        1_000,
      );
      const request = { epoch: node.metadata.epoch, namespace: 1, body: { ...body, restores } };
      await scheduler.settle(node.respond(request, 1_000), 1_000);
      expect(store.watermarks.ofKey(dataKey)).toBe(ms);
      expect(
        (await scheduler.settle(store.readPage({ maxBytes: 1_000, ...DATA_KEYS }), 1_000)).entries,
      ).toHaveLength(restores ? 0 : 1);
    },
  );
});
