import { beforeEach, describe, expect, it } from 'vitest';
import { KvError } from '../../../../src/core/errors.js';
import type { MetadataChange, NodeId } from '../../../../src/core/metadata/cluster-metadata.js';
import type {
  TopologyChange,
  TopologyChangeRequest,
} from '../../../../src/core/rebalance/topology-views.js';
import { SystemClock } from '../../../../src/host/system-clock.js';
import { TopologyAdmin } from '../../../../src/node/rebalance/topology-admin.js';
import type { MetadataService } from '../../../../src/node/services.js';
import { after, clusterOf, idOf, nodeOf } from '../../../support/metadata/states.js';
import { fourNodes, ViewsUnderTest } from '../cleanup/views-under-test.js';

const AUDIT = {
  name: 'audit',
  mode: 'lww',
  replication: { dc2: 1 },
  defaultTtlMs: undefined,
  defaultLevel: 'one',
} as const;
const LEAVE = { action: 'leave', node: 'n3' } as const;

/** Two nodes in one data centre and one in another. None of them sends reports. */
let views: ViewsUnderTest;
/** Concurrent changes that commit just before the request's next entry. */
let meanwhile: MetadataChange[];
/** The node that is down, if any. */
let down: NodeId | undefined;
let admin: TopologyAdmin;

beforeEach(() => {
  const three = clusterOf([nodeOf(1), nodeOf(2), nodeOf(3, { dc: 'dc2' })]);
  views = new ViewsUnderTest(after(three, { kind: 'open' }));
  meanwhile = [];
  down = undefined;
  const metadata: MetadataService = {
    syncWithVoters: () => Promise.resolve(),
    current: () => views.current(),
    subscribe: (listener) => views.subscribe(listener),
    catchUp: async () => views.now,
    open: async () => views.now,
    change: async (decide) => {
      views.change(...meanwhile.splice(0));
      const change = await decide(views.now);
      if (change !== undefined) views.change(change);
      return views.now;
    },
  };
  admin = new TopologyAdmin({
    ...{ ownId: idOf(1), clock: new SystemClock(), metadata, name: 'n1' },
    liveness: { stateOf: (nodeId) => (nodeId === down ? 'down' : 'up') },
    peers: { linkTo: () => undefined, nameOf: (nodeId) => nodeId },
    fetch: async () => new Map(),
    recover: async () => undefined,
  });
});

function request(
  change: TopologyChange,
  how: Partial<TopologyChangeRequest> = {},
): Promise<unknown> {
  return admin.change({ change, checks: 'skip', commit: false, dryRun: false, ...how }, 1_000);
}

async function refusal(
  change: TopologyChange,
  how?: Partial<TopologyChangeRequest>,
): Promise<KvError> {
  const end: unknown = await request(change, how).catch((error: unknown) => error);
  if (end instanceof KvError) return end;
  throw new Error('the request was not rejected', { cause: end });
}

describe('a request that starts a plan', () => {
  it('is rejected, but stays staged, if a concurrently created namespace would lose all replicas', async () => {
    meanwhile.push({ kind: 'create-namespace', namespace: AUDIT });
    const { message, outcome, hints } = await refusal(LEAVE, { commit: true });
    expect(views.now.metadata.plan).toBeUndefined();
    expect(message).toBe(
      'namespace audit would have no replicas: no nodes remain in its data centres; the change is still staged',
    );
    expect(outcome).toBe('unknown');
    expect(hints).toEqual(['kv cluster plan']);
  });

  it('does not advise discarding a replacement node, because its process would exit', async () => {
    const member = nodeOf(4);
    views.change({ kind: 'stage-join', member, tokens: [4096 * 9], replaces: undefined });
    meanwhile.push({ kind: 'create-namespace', namespace: AUDIT });
    down = idOf(3);
    const replace = { action: 'replace', node: 'n3', by: 'n4' } as const;
    const { message, hints } = await refusal(replace, { commit: true });
    expect(message).toContain('the change is still staged');
    expect(hints).toEqual(['kv cluster plan', 'kv cluster commit']);
  });
});

describe('a plan in which all members leave', () => {
  beforeEach(() => {
    const member = nodeOf(4);
    views.change({ kind: 'stage-join', member, tokens: [4096 * 9], replaces: undefined });
  });

  it('is rejected with advice to add the new nodes first', async () => {
    await request({ action: 'leave', node: 'n1' });
    await request({ action: 'leave', node: 'n2' });
    const { message, hints } = await refusal(LEAVE);
    expect(message).toContain('add the new nodes first, then retire the old ones');
    expect(hints).toEqual(['kv cluster plan']);
    await request({ action: 'commit' });
    expect(views.now.metadata.plan?.changes).toHaveLength(3);
  });

  it('does not start, even if it was staged by concurrent requests', async () => {
    await request({ action: 'leave', node: 'n1' });
    meanwhile.push({ kind: 'stage-leave', nodeId: idOf(2), isDead: false });
    await request(LEAVE);
    const { hints } = await refusal({ action: 'commit' });
    expect(hints).toEqual(['kv cluster plan']);
  });
});

it('a node cannot be replaced while a rebalance is staged, because a vnode could get two owners', async () => {
  views = new ViewsUnderTest(fourNodes());
  const token = views.now.metadata.members[0]?.tokens[0] ?? 0;
  await request({ action: 'rebalance', moves: [{ token, to: 'n2' }] });
  views.change({ kind: 'stage-join', member: nodeOf(5), tokens: [4096], replaces: undefined });
  const { code, message } = await refusal({ action: 'replace', node: 'n1', by: 'n5' });
  expect(code).toBe('KV_PLAN_REFUSED');
  expect(message).toMatch(
    /^a staged rebalance may move vnodes of n1 \(.*hands\): .*commit.*discard/,
  );
});
