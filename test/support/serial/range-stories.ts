import type { TransactionInput } from '../../../src/client/input/transaction-input.js';
import { asKvError } from '../../../src/core/errors.js';
import { NAMESPACE } from '../../../src/sim/serial/serial-calls.js';
import { clientAddressOf } from '../../../src/sim/sim-machine.js';
import { collect } from '../scan/scan-cluster.js';
import { A, B, C, SerialCluster, via, X, Y } from './serial-cluster.js';

const WHERE = { namespace: NAMESPACE };
export const [APPLIED, FAILED] = ['applied', 'KV_CONDITION_FAILED'];

/** A partition whose range `k` holds `k1` and `k3`, and the calls on it. */
export async function rangeStage(options?: Parameters<typeof SerialCluster.open>[0]) {
  const stage = await SerialCluster.open(options);
  const through = (name: string) =>
    stage.client(`c-${name}`, { endpoints: [clientAddressOf(name)], routing: 'any' }).client;
  const clients = new Map([A, X, Y].map((name) => [name as string, through(name)]));
  const at = (name: string) => clients.get(name) ?? through(name);
  const keyOf = (name: string): string => `{${stage.partition}}${name}`;
  const prefix = keyOf('k');
  const write = async (writes: TransactionInput['writes']): Promise<void> => {
    await stage.run(at(X).transact({ writes }, WHERE));
    await stage.scheduler.advance(50);
  };
  const put = (names: readonly string[], ttlMs?: number) =>
    write(names.map((name) => ({ kind: 'put', key: keyOf(name), value: 'v', ttlMs })));
  const remove = (names: readonly string[]) =>
    write(names.map((name) => ({ kind: 'delete', key: keyOf(name) })));
  /** Returns the condition that the range stays as it is now. */
  const read = async () => {
    const entries = await stage.run(collect(at(Y).scan({ prefix, ...WHERE })));
    return { kind: 'range', prefix, entries } as const;
  };
  type Range = Awaited<ReturnType<typeof read>>;
  const begin = (
    range: Range,
    { node = Y, key = keyOf('out') }: { node?: string; key?: string } = {},
  ): Promise<string> =>
    at(node)
      .transact({ conditions: [range], writes: [{ kind: 'put', key, value: 'v' }] }, WHERE)
      .then(
        () => APPLIED,
        (error: unknown) => asKvError(error).code,
      );
  const commit = (...given: Parameters<typeof begin>) => stage.run(begin(...given));
  /** Makes changes that one voter never learns. It still has the newest decision. */
  const behindBackOf = async (absent: string, change: () => Promise<void>): Promise<void> => {
    const others = [A, B, C].filter((name) => name !== absent);
    stage.silenceOwners();
    stage.steer(X, { ...via(...others), commit: others });
    await change();
    await put(['other']);
    stage.steer(X, { ...via(A, B, C), commit: [A, B, C] });
    await put(['other']);
  };
  await put(['k1', 'k3']);
  return { stage, at, keyOf, put, remove, read, begin, commit, behindBackOf };
}

type Stage = Awaited<ReturnType<typeof rangeStage>>;

interface RangeStory {
  readonly expected: string;
  /** Returns how the story's last commit has ended. */
  readonly play: () => Promise<string>;
}

function story(
  expected: string,
  play: (stage: Stage) => Promise<string>,
  options?: Parameters<typeof rangeStage>[0],
): RangeStory {
  return { expected, play: async () => await play(await rangeStage(options)) };
}

/** Something happens between the read of the range and the commit. */
function between(
  expected: string,
  change: (stage: Stage) => Promise<unknown>,
  options?: Parameters<typeof rangeStage>[0],
): RangeStory {
  const play = async (stage: Stage): Promise<string> => {
    const range = await stage.read();
    await change(stage);
    return await stage.commit(range);
  };
  return story(expected, play, options);
}

export function many(count: number, prefix: string): string[] {
  return Array.from({ length: count }, (_, at) => `${prefix}${at}`);
}

export const RANGE_STORIES = {
  'keys change only outside the range': between(APPLIED, ({ put }) => put(['j', 'l'])),
  'a key appears': between(FAILED, ({ put }) => put(['k2'])),
  'a key goes': between(FAILED, ({ remove }) => remove(['k1'])),
  'a key changes': between(FAILED, ({ put }) => put(['k3'])),

  'a key expires': story(FAILED, async ({ stage, put, read, commit }) => {
    await put(['k2'], 1_000);
    const range = await read();
    await stage.scheduler.advance(1_200);
    return await commit(range);
  }),

  'a key goes, and is purged': between(
    FAILED,
    async ({ stage, remove }) => {
      await remove(['k1']);
      await stage.scheduler.advance(70_000);
    },
    { graceMs: 15_000 },
  ),

  'a key comes, goes, and is purged': between(
    APPLIED,
    async ({ stage, put, remove }) => {
      await put(['k2']);
      await remove(['k2']);
      await stage.scheduler.advance(70_000);
    },
    { graceMs: 15_000 },
  ),

  'a new key is only in an open proposal': between(FAILED, async ({ stage, put }) => {
    stage.silenceOwners();
    stage.steer(X, via(A, B, C));
    await put(['k2']);
  }),

  'a delete is only in an open proposal': between(FAILED, async ({ stage, remove }) => {
    stage.silenceOwners();
    stage.steer(X, via(A, B, C));
    await remove(['k1']);
  }),

  'a listed key is live only on a stale replica': between(FAILED, async (one) => {
    await one.behindBackOf(C, () => one.remove(['k1']));
    one.stage.steer(Y, via(B, C));
  }),

  'an unlisted key is live only on a stale replica': between(APPLIED, async (one) => {
    await one.put(['k2']);
    await one.behindBackOf(C, () => one.remove(['k2']));
    one.stage.steer(Y, via(B, C));
  }),

  'a key appears behind more stale keys than a page holds': between(FAILED, async (one) => {
    await one.put(many(1_100, 'k4'));
    await one.behindBackOf(C, () => one.remove(many(1_100, 'k4')));
    await one.put(['k5']);
    one.stage.steer(Y, via(B, C));
  }),

  'a key appears behind more expired keys than a ballot reads': between(FAILED, async (one) => {
    await one.put(many(1_100, 'k4'), 100);
    await one.put(['k5']);
    await one.stage.scheduler.advance(200);
  }),

  "the coordinator's own replica has missed a key": story(FAILED, async (one) => {
    const range = await one.read();
    await one.behindBackOf(A, () => one.put(['k2']));
    one.stage.steer(A);
    return await one.commit(range, { node: A });
  }),

  'another call of the same batch adds a key': story(FAILED, async (one) => {
    const range = await one.read();
    // The first call keeps the proposer busy, so that the others share a ballot.
    const keys = ['out', 'k4', 'k5'].map(one.keyOf);
    const ends = await one.stage.run(Promise.all(keys.map((key) => one.begin(range, { key }))));
    return ends.includes(FAILED) ? FAILED : APPLIED;
  }),

  /** The second commit lists the key. Its coordinator's clock says that the key is live. */
  'a slower clock follows a commit that found a key expired': story(FAILED, async (one) => {
    await one.put(['k2'], 1_000);
    const before = await one.read();
    await one.stage.scheduler.advance(1_000);
    if ((await one.commit(await one.read())) !== APPLIED) return 'the first commit has failed';
    one.stage.stepClock(X, -450);
    return await one.commit(before, { node: X });
  }),
} as const satisfies Record<string, RangeStory>;
