import { beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import type { MetadataChange, NodeId } from '../../../../src/core/metadata/cluster-metadata.js';
import type { TopologyChange, TopologyOrder } from '../../../../src/core/views/topology-views.js';
import { TopologyAdmin } from '../../../../src/node/rebalance/topology-admin.js';
import type { MetadataService } from '../../../../src/node/services.js';
import { after, clusterOf, idOf, nodeOf } from '../../core/metadata/states.js';
import { fourNodes, ViewsUnderTest } from '../store/clear/views-under-test.js';

const AUDIT = {
  name: 'audit',
  mode: 'lww',
  replication: { dc2: 1 },
  defaultTtlMs: undefined,
  defaultLevel: 'one',
} as const;
const LEAVE = { action: 'leave', node: 'n3' } as const;

/** Two nodes in one data centre and one in another; they say nothing. */
let views: ViewsUnderTest;
/** What others get decided right before the next entry of an order. */
let meanwhile: MetadataChange[];
/** The one that is down, when one is. */
let down: NodeId | undefined;
let admin: TopologyAdmin;

beforeEach(() => {
  const three = clusterOf([nodeOf(1), nodeOf(2), nodeOf(3, { dc: 'dc2' })]);
  views = new ViewsUnderTest(after(three, { kind: 'open' }));
  meanwhile = [];
  down = undefined;
  const metadata: MetadataService = {
    current: () => views.current(),
    subscribe: (listener) => views.subscribe(listener),
    catchUp: async () => views.now,
    open: async () => views.now,
    change: async (decide) => {
      views.change(...meanwhile.splice(0));
      const change = decide(views.now);
      if (change !== undefined) views.change(change);
      return views.now;
    },
  };
  admin = new TopologyAdmin({
    ...{ ownId: idOf(1), clock: { monotonicMs: () => 0 }, metadata, name: () => 'n1' },
    liveness: { stateOf: (nodeId) => (nodeId === down ? 'down' : 'up') },
    peers: { linkTo: () => undefined, nameOf: (nodeId) => nodeId },
    ask: async () => new Map(),
    recover: async () => undefined,
  });
});

function order(change: TopologyChange, how: Partial<TopologyOrder> = {}): Promise<unknown> {
  return admin.change({ change, checks: 'skip', commit: false, dryRun: false, ...how }, 1_000);
}

async function refusal(change: TopologyChange, how?: Partial<TopologyOrder>): Promise<KvError> {
  const end: unknown = await order(change, how).catch((error: unknown) => error);
  if (end instanceof KvError) return end;
  throw new Error('it was not refused', { cause: end });
}

describe('an order that begins a plan', () => {
  it('is refused when a namespace was made meanwhile that would lose all of its copies; it says what stays staged', async () => {
    meanwhile.push({ kind: 'create-namespace', namespace: AUDIT });
    const { message, outcome, hints } = await refusal(LEAVE, { commit: true });
    expect(views.now.metadata.plan).toBeUndefined();
    expect(message).toBe(
      'namespace audit would have no copy: no node is left where it is kept; it stays staged',
    );
    expect(outcome).toBe('unknown');
    expect(hints).toEqual(['kv cluster plan']);
  });

  it('does not advise to discard the newcomer that is to replace a node: its process would end', async () => {
    const member = nodeOf(4);
    views.change({ kind: 'stage-join', member, tokens: [4096 * 9], replaces: undefined });
    meanwhile.push({ kind: 'create-namespace', namespace: AUDIT });
    down = idOf(3);
    const replace = { action: 'replace', node: 'n3', by: 'n4' } as const;
    const { message, hints } = await refusal(replace, { commit: true });
    expect(message).toContain('it stays staged');
    expect(hints).toEqual(['kv cluster plan', 'kv cluster commit']);
  });
});

describe('members that would all leave at once', () => {
  beforeEach(() => {
    const member = nodeOf(4);
    views.change({ kind: 'stage-join', member, tokens: [4096 * 9], replaces: undefined });
  });

  it('are told to let the new nodes join first', async () => {
    await order({ action: 'leave', node: 'n1' });
    await order({ action: 'leave', node: 'n2' });
    const { message, hints } = await refusal(LEAVE);
    expect(message).toContain('let the new nodes join first, then let the old ones leave');
    expect(hints).toEqual(['kv cluster plan']);
    await order({ action: 'commit' });
    expect(views.now.metadata.plan?.changes).toHaveLength(3);
  });

  it('do not begin to, though it was staged by several at the same moment', async () => {
    await order({ action: 'leave', node: 'n1' });
    meanwhile.push({ kind: 'stage-leave', nodeId: idOf(2), isDead: false });
    await order(LEAVE);
    const { hints } = await refusal({ action: 'commit' });
    expect(hints).toEqual(['kv cluster plan']);
  });
});

it('a node is not replaced beside vnodes that are handed on: one of them would have two owners', async () => {
  views = new ViewsUnderTest(fourNodes());
  const token = views.now.metadata.members[0]?.tokens[0] ?? 0;
  await order({ action: 'rebalance', moves: [{ token, to: 'n2' }] });
  views.change({ kind: 'stage-join', member: nodeOf(5), tokens: [4096], replaces: undefined });
  const { code, message } = await refusal({ action: 'replace', node: 'n1', by: 'n5' });
  expect(code).toBe('KV_PLAN_REFUSED');
  expect(message).toBe(
    'vnodes are staged to be handed on, maybe some of n1: discard that, and replace n1 first',
  );
});
