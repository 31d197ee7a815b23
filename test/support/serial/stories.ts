import { A, B, C, D, SerialCluster, via, X, Y, type Order } from './serial-cluster.js';

export const ADD: Order = { changes: [{ cell: 'a', add: 1 }] };
export const GET: Order = { get: 'a' };
const ADD_FIVE: Order = { changes: [{ cell: 'a', add: 5 }] };
const PATIENT: Order = { ...ADD, timeoutMs: 50_000 };

export function put(set: string, ttlMs?: number): Order {
  return { changes: [{ cell: 'note', set, ttlMs }] };
}

/** A write that A and B have accepted and nobody has committed. C knows nothing of it. */
export async function acceptedByTwo(stage: SerialCluster, order: Order = ADD): Promise<void> {
  stage.muteOwners();
  stage.steer(X, via(A, B));
  await stage.call(X, order);
}

async function acceptedByOne(stage: SerialCluster, name: string = A, order = ADD): Promise<void> {
  stage.steer(X, { prepare: [name === A ? B : A, name], accept: [name] });
  await stage.call(X, order);
  await stage.scheduler.advance(500);
}

/** Replaces A with D, after which Y talks to the two owners that were not involved before. */
async function replaceOwner(stage: SerialCluster): Promise<void> {
  await stage.plan({ kind: 'stage-leave', nodeId: stage.at(A).node.nodeId, isDead: false });
  stage.steer(Y, { ...via(C, D), commit: [C, D] });
}

/** Plays a story and returns the checker's complaint, if any. Each story ends with a read. */
function story(
  play: (stage: SerialCluster) => Promise<Order>,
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
export const STORIES = {
  restartForgetsPromise: story(async (stage) => {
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

  prepareDuringSync: story(async (stage) => {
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

  readMeetsOneAccept: story(async (stage) => {
    await acceptedByOne(stage);
    stage.steer(Y, via(A, B));
    await stage.call(Y, GET);
    stage.steer(Y, via(B, C));
    return GET;
  }),

  writeMeetsOpenDecision: story(async (stage) => {
    await acceptedByTwo(stage, put('x'));
    stage.steer(Y, via(B, C));
    await stage.call(Y, ADD);
    return { get: 'note' };
  }),

  nextWriteReplacesOpenDecision: story(async (stage) => {
    await acceptedByTwo(stage);
    await stage.call(X, put('x'));
    return GET;
  }),

  openPastGracePeriod: story(
    async (stage) => {
      await acceptedByTwo(stage);
      await stage.scheduler.advance(70_000);
      return GET;
    },
    { graceMs: 15_000 },
  ),

  moveWithOpenDecision: story(async (stage) => {
    await acceptedByTwo(stage);
    await replaceOwner(stage);
    return GET;
  }),

  moveThenSlowClock: story(async (stage) => {
    stage.stepClock(X, 4_000);
    stage.stepClock(Y, -8_000);
    await stage.scheduler.advance(10_000);
    stage.muteOwners();
    await acceptedByOne(stage, B);
    stage.absent = B;
    await replaceOwner(stage);
    await stage.call(Y, ADD_FIVE);
    stage.steer(Y, { ...via(B, C), commit: [B, C] });
    return GET;
  }),

  moveWithoutLoser: story(async (stage) => {
    stage.muteOwners();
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

  ballotAcrossMove: story(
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

  lostDisk: story(async (stage) => {
    await acceptedByTwo(stage);
    await stage.loseDisk(A);
    stage.steer(Y, via(A, C));
    await stage.call(Y, GET);
    for (const owner of [A, B, C]) stage.steer(owner);
    await stage.scheduler.advance(25_000);
    return GET;
  }),

  voteOutlivesLostDisk: story(async (stage) => {
    stage.muteOwners();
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

  retryAfterMove: story(async (stage) => {
    stage.steer(X, { ...via(A, B), commit: [A, B] });
    await stage.call(X, { ...ADD, id: 'once' });
    await stage.call(X, put('x'));
    await replaceOwner(stage);
    await stage.call(Y, { ...ADD, id: 'once' });
    return GET;
  }),

  expiryDuringWrite: story(async (stage) => {
    await stage.call(X, put('x', 1_000));
    stage.steer(X, { ...via(A, B, C), holds: [A, B, C] });
    const renewal = stage.begin(X, { ...put('y'), tests: [{ cell: 'note', is: 'x' }] });
    await stage.scheduler.advance(1_200);
    await stage.call(Y, { get: 'note' });
    stage.release(X);
    await stage.run(renewal);
    return { get: 'note' };
  }),
} as const;
