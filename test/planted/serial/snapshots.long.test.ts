import { describe, expect, it, onTestFinished } from 'vitest';
import { Snapshot } from '../../../src/client/snapshot.js';
import { KvError } from '../../../src/core/errors.js';
import { VersionIssuer } from '../../../src/core/version/version-issuer.js';
import { CutBarrier } from '../../../src/node/serial/cut-barrier.js';
import { Seal } from '../../../src/node/serial/snapshots/seal.js';
import { SNAPSHOT_LIMITS } from '../../../src/node/serial/snapshots/snapshot-limits.js';
import { SnapshotReplica } from '../../../src/node/serial/snapshots/snapshot-replica.js';
import { Auditors } from '../../../src/sim/bank/auditors.js';
import { KeptRecords } from '../../../src/store/kept/kept-records.js';
import { PastRecords } from '../../../src/store/kept/past-records.js';
import { STORIES } from '../../support/serial/snapshot-stories.js';
import { caughtInBank } from '../../support/sim/bank-hunt.js';
import { both, inMethod, scripted } from '../../support/sim/find-violation.js';

type Plant = ReturnType<typeof inMethod>;
type Offer = Parameters<KeptRecords['offer']>;
type Handled = Parameters<SnapshotReplica['handle']>;
type Query = Extract<Handled[1], { kind: 'records' }>;

function notKept(isDropped: (...offer: Offer) => boolean): Plant {
  return inMethod(
    KeptRecords.prototype,
    'offer',
    (right) =>
      function (this: KeptRecords, ...offer) {
        return isDropped(...offer) ? [] : right.call(this, ...offer);
      },
  );
}

function answered(change: (query: Query) => Handled[1]): Plant {
  return inMethod(
    SnapshotReplica.prototype,
    'handle',
    (right) =>
      function (this: SnapshotReplica, namespace, body) {
        return right.call(this, namespace, body.kind === 'records' ? change(body) : body);
      },
  );
}

const PLANTS: Record<keyof typeof STORIES, Plant> = {
  'keeps a record that is replaced before the replicas know the cut': inMethod(
    PastRecords.prototype,
    'keep',
    (right) =>
      function (this: PastRecords, dataKey, record) {
        return this.cutMs === Infinity ? undefined : right.call(this, dataKey, record);
      },
  ),
  'is served by no replica that has restarted': inMethod(
    SnapshotReplica.prototype,
    'handle',
    (right) =>
      function (this: SnapshotReplica, namespace, body) {
        const forgotten = body.kind === 'records' && this.views().length === 0;
        return right.call(this, namespace, forgotten ? { ...body, id: undefined } : body);
      },
  ),
  'has a key that is deleted and purged after the cut, and none that is born after it': notKept(
    (_key, _loser, winner) => winner?.tombstone === true,
  ),
  'has a value that expires and is swept after its moment': notKept(
    (_key, _loser, winner) => winner?.expiresAtMs !== undefined,
  ),
  'has a transfer whose intent is not resolved yet': inMethod(
    CutBarrier.prototype,
    'isUnfinished',
    () => () => false,
  ),
  'ends before it fills the disk': inMethod(
    PastRecords.prototype,
    'keep',
    (right) =>
      function (this: PastRecords, dataKey, record) {
        return right.call(
          this,
          dataKey,
          record === 'corrupt' ? record : { ...record, encodedBytes: 0 },
        );
      },
  ),
  'of given keys has a transfer that a faster decider has acknowledged': answered((query) =>
    query.content === 'intents' ? { ...query, cutMs: 0 } : query,
  ),
  'never shows a proposal that is finished after it opened': inMethod(
    Seal.prototype,
    'refusesKey',
    () => () => false,
  ),
};

it.each(Object.keys(STORIES) as (keyof typeof STORIES)[])(
  'a planted bug breaks that a snapshot %s',
  async (name) => {
    onTestFinished(PLANTS[name]());
    await expect(STORIES[name]()).rejects.toThrow();
  },
);

const forgottenForEver = both(
  inMethod(Snapshot.prototype, 'close', () => () => Promise.resolve()),
  inMethod(
    SnapshotReplica.prototype,
    'handle',
    (right) =>
      function (this: SnapshotReplica, namespace, body) {
        const endless = body.kind === 'snapshot' ? { ...body, leaseMs: 3_600_000 } : body;
        return right.call(this, namespace, endless);
      },
  ),
);

/** Changes the queries of each snapshot that some replica has forgotten. */
function onceForgotten(change: (query: Query, isHeld: boolean) => Query): Plant {
  return inMethod(SnapshotReplica.prototype, 'handle', (right) => {
    const holders = new Map<number | undefined, Set<SnapshotReplica>>();
    const forgotten = new Set<number | undefined>();
    return async function (this: SnapshotReplica, namespace, body) {
      if (body.kind === 'snapshot' && body.action === 'seal')
        holders.getOrInsert(body.id, new Set()).add(this);
      if (body.kind !== 'records') return await right.call(this, namespace, body);
      const isHeld = holders.get(body.id)?.has(this) ?? true;
      if (!isHeld) forgotten.add(body.id);
      return await right.call(
        this,
        namespace,
        forgotten.has(body.id) ? change(body, isHeld) : body,
      );
    };
  });
}

const servesWhatItHas = onceForgotten((query, isHeld) =>
  isHeld ? query : { ...query, id: undefined },
);

const endsWithOneNode = onceForgotten(() => {
  throw new KvError('KV_SNAPSHOT_ENDED', 'a node has restarted');
});

/** The first audit of a run holds many snapshots, so that a hunt needs no lucky seed. */
const earlySnapshots = inMethod(Auditors.prototype, 'audit', (right) => {
  const begun = new WeakSet<Auditors>();
  return async function (this: Auditors, caller) {
    const isFirst = !begun.has(this);
    begun.add(this);
    if (isFirst) await Promise.all(Array.from({ length: 16 }, () => this.holdSnapshot(caller)));
    else await right.call(this, caller);
  };
});

describe('the bank catches a snapshot that', () => {
  const restart = { minutes: 0.15, ...scripted('nodes 3', 'at 2s crash n1 for 300ms') };

  it('keeps nothing until it knows its cut', async () => {
    // The replicas learn the cut late, as on a slow link, and meanwhile they write.
    onTestFinished(
      inMethod<{ cutPauseMs: number }, 'cutPauseMs'>(SNAPSHOT_LIMITS, 'cutPauseMs', () => 300)(),
    );
    const plant = PLANTS['keeps a record that is replaced before the replicas know the cut'];
    expect(await caughtInBank('sale', { plant })).toMatch(/the snapshot of/);
  });

  it.each([
    [
      'is deleted',
      'has a key that is deleted and purged after the cut, and none that is born after it',
    ],
    ['expires', 'has a value that expires and is swept after its moment'],
  ] as const)('lacks a key that %s later', async (_, story) => {
    expect(await caughtInBank('hold', { plant: PLANTS[story] })).toMatch(/the snapshot of/);
  });

  it("may have a caller's second write without the first", async () => {
    const plant = inMethod(VersionIssuer.prototype, 'observe', () => () => undefined);
    // Otherwise the nodes would merge their clocks at once.
    const cut = 'at 0s partition n1,n2 | n3,n4,n5 for 18s';
    const faults = scripted('nodes 5', cut, 'at 1s clock of n1 +3s');
    const hunt = { plant, minutes: 0.3, ...faults };
    expect(await caughtInBank('hold', hunt)).toMatch(/its client had finished before/);
  });

  it('is served by a replica that has restarted', async () => {
    onTestFinished(earlySnapshots());
    const plant = servesWhatItHas;
    expect(await caughtInBank('sale', { plant, ...restart })).toMatch(/the snapshot of/);
  });

  it('ends with one node, which lost-snapshot does not excuse', async () => {
    onTestFinished(earlySnapshots());
    const hunt = { plant: endsWithOneNode, rule: 'level-unavailable', ...restart } as const;
    expect(await caughtInBank('sale', hunt)).toMatch(/of a snapshot/);
  });

  it('outlives its reader', async () => {
    const hunt = { plant: forgottenForEver, rule: 'not-converged', minutes: 0.1 } as const;
    expect(await caughtInBank('sale', hunt)).toMatch(/snapshots are left/);
  });
});
