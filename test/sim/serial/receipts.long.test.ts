import { expect, it } from 'vitest';
import { tokenOf } from '../../../src/core/ring/token.js';
import { ballotAt } from '../../../src/core/serial/paxos-rules.js';
import { encodeReceipt, STATE_KIND, stateKey } from '../../../src/core/serial/state-format.js';
import { encodeId, encodeResult } from '../../../src/node/serial/receipts/receipts.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { SHARD_FOLDER } from '../../../src/store/format.js';
import { ADD } from '../../support/serial/scenarios.js';
import { A, SerialCluster, X } from '../../support/serial/serial-cluster.js';

const SYNC_MS = 20;

/** Stores expired receipts on A, and returns once its sweep has removed the first. */
async function sweeping(
  ids: readonly Uint8Array[],
): Promise<{ readonly stage: SerialCluster; readonly isSwept: () => boolean }> {
  const stage = await SerialCluster.open({ graceMs: 15_000, replication: { dc1: 1 } });
  const partition = utf8Encode(stage.partition);
  const address = { namespace: stage.namespaceId, token: tokenOf(partition), partition };
  const receipt = { version: ballotAt(1), hash: { hi: 0, lo: 0 }, untilMs: 1 };
  const entries = ids.map((id) => {
    const key = stateKey(STATE_KIND.receipt, address, id);
    const value = encodeReceipt(key, { id, result: encodeResult([]), ...receipt });
    return { key, value };
  });
  for (let at = 0; at < entries.length; at += 500)
    expect(await stage.adopt(A, entries.slice(at, at + 500))).toHaveProperty('body.kind', 'done');
  const isGone = (at: number): boolean =>
    stage.machine(A).disk.valueOf(SHARD_FOLDER, entries[at]!.key) === undefined;
  expect(isGone(0)).toBe(false);
  stage.diskDelayMs = (_, step) => (step === 'read' ? 0 : SYNC_MS);
  await stage.until(() => isGone(0));
  return { stage, isSwept: () => isGone(ids.length - 1) };
}

it('removes receipts faster than 2,000 concurrent writers add them', async () => {
  const ids = Array.from({ length: 12_000 }, (_, i) => encodeId(ballotAt(1 + i)));
  const { stage, isSwept } = await sweeping(ids);
  const partitions = Array.from({ length: 1_000 }, (_, i) => `p${i}`).filter(
    (partition) => stage.replicas(A, partition).find((name) => name < X) === A,
  );
  let written = 0;
  const write = async (_: unknown, writer: number): Promise<void> => {
    while (!isSwept() && written < ids.length) {
      stage.partition = partitions[writer % 16]!;
      expect(await stage.send(A, stage.requestOf(ADD), 10_000)).toHaveProperty('kind', 'written');
      written += 1;
    }
  };
  await stage.run(Promise.all(Array.from({ length: 2_000 }, write)));

  expect(written).toBeLessThan(ids.length);
});

it("does not hold up a partition while it removes the receipts of users' ids", async () => {
  const ids = Array.from({ length: 2_000 }, (_, i) => encodeId(`id-${10_000 + i}`));
  const { stage, isSwept } = await sweeping(ids);
  const startMs = stage.scheduler.nowMs();

  expect(await stage.run(stage.begin(A, ADD))).toMatchObject({ sums: [1] });
  await stage.until(isSwept);
  expect(stage.scheduler.nowMs() - startMs).toBeLessThan(50 * SYNC_MS);
});
