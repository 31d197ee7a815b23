import { expect, it, onTestFinished } from 'vitest';
import { WriteGate } from '../../../src/pacing/write-gate.js';
import { createNamespace, NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { BootedCluster, withLittleUpkeep } from '../../support/cluster/booted-cluster.js';
import { inMethod } from '../../support/sim/find-violation.js';

const MONTH_MS = 30 * 86_400_000;
const BEHIND = { urgency: 1, sinceMs: -600_000, untilMs: Infinity };

/** Puts both backlogs under pressure, and lists those that the replica charges each write to. */
function pressBoth(): Set<string> {
  const charged = new Set<string>();
  const setPressure = inMethod(
    WriteGate.prototype,
    'setPressure',
    (right) =>
      function (this: WriteGate) {
        right.call(this, 'expiry', BEHIND);
        right.call(this, 'purge', BEHIND);
      },
  );
  const admit = inMethod(
    WriteGate.prototype,
    'admit',
    (right) =>
      function (this: WriteGate, backlogs, maxMs) {
        for (const backlog of backlogs) charged.add(backlog);
        return right.call(this, backlogs, maxMs);
      },
  );
  onTestFinished(setPressure());
  onTestFinished(admit());
  return charged;
}

it.each(['lww', 'serial', 'siblings'] as const)(
  'in %s mode, a write is slowed only for the backlogs that it adds to',
  async (mode) => {
    const charged = pressBoth();
    const cluster = await BootedCluster.of(1, 1, withLittleUpkeep);
    await createNamespace(cluster, { mode, defaultLevel: mode === 'serial' ? mode : 'quorum' });
    await cluster.scheduler.advance(3_000);
    const where = { level: mode === 'serial' ? mode : 'quorum', namespace: NAMESPACE } as const;
    const write = async (kind: 'put' | 'delete', key: string, ttlMs?: number) => {
      charged.clear();
      await cluster.execute('n1', { kind, key, ...(ttlMs && { ttlMs }), ...where });
      await cluster.scheduler.advance(500);
      return [...charged].sort();
    };
    expect(await write('put', 'plain')).toEqual([]);
    expect(await write('put', 'month', MONTH_MS)).toEqual([]);
    expect(await write('put', 'minute', 60_000)).toEqual(['expiry', 'purge']);
    expect(await write('put', 'minute', 60_000)).toEqual([]);
    // A delete of siblings needs a context.
    if (mode === 'siblings') return;
    expect(await write('delete', 'plain')).toEqual(['purge']);
    expect(await write('delete', 'plain')).toEqual([]);
  },
);
