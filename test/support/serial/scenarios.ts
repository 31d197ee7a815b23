import { A, B, C, D, SerialCluster, via, X, Y, type Intent } from './serial-cluster.js';

export const ADD: Intent = { changes: [{ cell: 'a', add: 1 }] };
export const GET: Intent = { get: 'a' };
const ADD_FIVE: Intent = { changes: [{ cell: 'a', add: 5 }] };
const PATIENT: Intent = { ...ADD, timeoutMs: 50_000 };

export function put(set: string, ttlMs?: number): Intent {
  return { changes: [{ cell: 'note', set, ttlMs }] };
}

/** A write that A and B have accepted and nobody has committed. C knows nothing of it. */
export async function acceptedByTwo(stage: SerialCluster, request: Intent = ADD): Promise<void> {
  stage.silenceOwners();
  stage.steer(X, via(A, B));
  await stage.call(X, request);
}

async function acceptedByOne(stage: SerialCluster, name: string = A, request = ADD): Promise<void> {
  stage.steer(X, { prepare: [name === A ? B : A, name], accept: [name] });
  await stage.call(X, request);
  await stage.scheduler.advance(500);
}

/** Replaces A with D, after which Y talks to the two owners that were not involved before. */
async function replaceOwner(stage: SerialCluster): Promise<void> {
  await stage.plan({ kind: 'stage-leave', nodeId: stage.at(A).node.nodeId, isDead: false });
  stage.steer(Y, { ...via(C, D), commit: [C, D] });
}

/** A write that B and C commit, and one after it that all commit. A then has their head, and a gap. */
async function gapOnA(stage: SerialCluster, request: Intent): Promise<void> {
  stage.steer(X, { ...via(B, C), commit: [B, C] });
  await stage.call(X, request);
  stage.steer(X, { prepare: [B, C], accept: [A, B, C], commit: [A, B, C] });
  await stage.call(X, put('x'));
}

export const RETRIED: Intent = { ...ADD, id: 'call', isGenerated: true };

/** Plays a story and returns the checker's complaint, if any. Each story ends with a read. */
function scenario(
  play: (stage: SerialCluster) => Promise<Intent>,
  options?: Parameters<typeof SerialCluster.open>[0],
): () => Promise<string | undefined> {
  return async () => {
    const stage = await SerialCluster.open(options);
    const last = await stage.call(Y, await play(stage));
    if ('code' in last) throw new Error(`the final read failed with ${last.code}`);
    return stage.verdict();
  };
}

/** Histories that go wrong without one of the rules in SERIAL.md. */
export const SCENARIOS = {
  restartForgetsPromise: scenario(async (stage) => {
    stage.steer(X, { ...via(A, B), holds: [A, B, C] });
    stage.steer(Y, { ...via(B, C), holds: [A, B, C] });
    const first = stage.begin(X, PATIENT);
    await stage.scheduler.advance(100);
    const second = stage.begin(Y, PATIENT);
    await stage.scheduler.advance(100);
    stage.kill(B);
    await stage.start(B);
    await stage.scheduler.advance(3_000);
    stage.release(X);
    await stage.run(first);
    stage.release(Y);
    await stage.run(second);
    return GET;
  }),

  prepareDuringSync: scenario(async (stage) => {
    stage.diskDelayMs = (name, step) => (name === B && step !== 'read' ? 30 : 0);
    stage.steer(X, via(A, B));
    stage.steer(Y, via(B, C));
    await stage.call(X, GET);
    await stage.call(Y, GET);
    const first = stage.begin(X, ADD);
    await stage.scheduler.advance(15);
    await stage.run(Promise.all([first, stage.begin(Y, ADD)]));
    return GET;
  }),

  readMeetsOneAccept: scenario(async (stage) => {
    await acceptedByOne(stage);
    stage.steer(Y, via(A, B));
    await stage.call(Y, GET);
    stage.steer(Y, via(B, C));
    return GET;
  }),

  writeMeetsOpenDecision: scenario(async (stage) => {
    await acceptedByTwo(stage, put('x'));
    stage.steer(Y, via(B, C));
    await stage.call(Y, ADD);
    return { get: 'note' };
  }),

  nextWriteReplacesOpenDecision: scenario(async (stage) => {
    await acceptedByTwo(stage);
    await stage.call(X, put('x'));
    return GET;
  }),

  openPastGracePeriod: scenario(
    async (stage) => {
      await acceptedByTwo(stage);
      await stage.scheduler.advance(70_000);
      return GET;
    },
    { graceMs: 15_000 },
  ),

  moveWithOpenDecision: scenario(async (stage) => {
    await acceptedByTwo(stage);
    await replaceOwner(stage);
    return GET;
  }),

  moveThenSlowClock: scenario(async (stage) => {
    stage.stepClock(X, 4_000);
    stage.stepClock(Y, -8_000);
    await stage.scheduler.advance(10_000);
    stage.silenceOwners();
    await acceptedByOne(stage, B);
    stage.absent = B;
    await replaceOwner(stage);
    await stage.call(Y, ADD_FIVE);
    stage.steer(Y, { ...via(B, C), commit: [B, C] });
    return GET;
  }),

  moveWithoutLoser: scenario(async (stage) => {
    stage.silenceOwners();
    await acceptedByOne(stage, C, {
      changes: [{ cell: 'b', add: 1 }],
      tests: [{ cell: 'a', is: '' }],
    });
    stage.absent = C;
    stage.steer(X, { ...via(A, B), commit: [A, B] });
    await stage.call(X, { ...ADD, tests: [{ cell: 'b', is: '' }] });
    await replaceOwner(stage);

    return { get: 'b' };
  }),

  ballotAcrossMove: scenario(
    async (stage) => {
      stage.steer(X, { ...via(A), holds: [A, B, C] });
      const first = stage.begin(X, PATIENT);
      await stage.plan({
        kind: 'stage-replication',
        namespace: stage.namespaceId,
        replication: { dc1: 3 },
      });
      stage.steer(Y, via(B, C));
      await stage.call(Y, ADD);
      stage.release(X);
      await stage.run(first);
      return GET;
    },
    { replication: { dc1: 1 } },
  ),

  lostDisk: scenario(async (stage) => {
    await acceptedByTwo(stage);
    await stage.loseDisk(A);
    stage.steer(Y, via(A, C));
    await stage.call(Y, GET);
    for (const owner of [A, B, C]) stage.steer(owner);
    await stage.scheduler.advance(25_000);
    return GET;
  }),

  voteOutlivesLostDisk: scenario(async (stage) => {
    stage.silenceOwners();
    stage.steer(X, { ...via(A, B), holds: [B] });
    const first = stage.begin(X, PATIENT);
    await stage.scheduler.advance(100);
    await stage.loseDisk(A);
    await stage.scheduler.advance(25_000);
    stage.steer(Y, via(A, C));
    await stage.call(Y, ADD);
    stage.release(X);
    await stage.run(first);
    return GET;
  }),

  retryAfterMove: scenario(async (stage) => {
    stage.steer(X, { ...via(A, B), commit: [A, B] });
    await stage.call(X, { ...ADD, id: 'once' });
    await stage.call(X, put('x'));
    await replaceOwner(stage);
    await stage.call(Y, { ...ADD, id: 'once' });
    return GET;
  }),

  expiryDuringWrite: scenario(async (stage) => {
    await stage.call(X, put('x', 1_000));
    stage.steer(X, { ...via(A, B, C), holds: [A, B, C] });
    const renewal = stage.begin(X, { ...put('y'), tests: [{ cell: 'note', is: 'x' }] });
    await stage.scheduler.advance(1_200);
    await stage.call(Y, { get: 'note' });
    stage.release(X);
    await stage.run(renewal);
    return { get: 'note' };
  }),

  offerMissesDecision: scenario(async (stage) => {
    stage.steer(X, via(B, C));
    await stage.call(X, ADD_FIVE);
    await stage.call(A, ADD);
    return GET;
  }),

  offerFromGap: scenario(async (stage) => {
    await gapOnA(stage, ADD_FIVE);
    await stage.call(A, ADD);
    return GET;
  }),

  offerRepeatsId: scenario(async (stage) => {
    const once = { ...put('first'), id: 'once' };
    await gapOnA(stage, once);
    await stage.call(A, once);
    return { get: 'note' };
  }),

  offerOutlivesReceipt: scenario(async (stage) => {
    // The first repair raises the watermarks, which would stop the offer too.
    await stage.scheduler.advance(10_000);
    const retried = { ...put('first'), id: 'call', isGenerated: true, ageMs: 595_000 };
    await gapOnA(stage, retried);
    stage.steer(A, { offer: [B, C], holds: [B, C] });
    await stage.call(A, retried);
    const isSwept = (name: string): boolean => stage.stateKeys(name, 'receipt').length === 1;
    while (![B, C].every(isSwept)) await stage.scheduler.advance(5_000);
    stage.release(A);
    await stage.scheduler.advance(100);
    return { get: 'note' };
  }),

  conditionFailsOnGap: scenario(async (stage) => {
    await gapOnA(stage, ADD_FIVE);
    await stage.call(A, { ...put('y'), tests: [{ cell: 'a', is: '5' }] });
    return GET;
  }),

  offerAmongFive: scenario(
    async (stage) => {
      stage.steer(X, via(C, Y));
      await stage.call(X, ADD_FIVE);
      stage.steer(A, via(B));
      await stage.call(A, ADD);
      stage.steer(Y, via(A, B));
      return GET;
    },
    { replication: { dc1: 3, dc2: 2 } },
  ),

  retryAfterRewrite: scenario(async (stage) => {
    await stage.call(A, RETRIED);
    await stage.call(A, put('x'));
    await stage.call(B, RETRIED);
    return GET;
  }),

  keptReceiptMoves: scenario(async (stage) => {
    stage.steer(X, { ...via(A, B), commit: [A, B] });
    await stage.call(X, RETRIED);
    stage.steer(X, { prepare: [A, B], accept: [B, C], commit: [B, C] });
    await stage.call(X, put('x'));
    stage.absent = B;
    await replaceOwner(stage);
    await stage.call(Y, RETRIED);
    return GET;
  }),
} as const;
