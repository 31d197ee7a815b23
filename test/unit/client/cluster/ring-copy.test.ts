import { describe, expect, it } from 'vitest';
import type { DescribedNode, DescribeView } from '../../../../src/core/views/describe-views.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';
import { DESCRIBE } from '../../../support/views/every-field.js';
import { acknowledged, ScriptedNodes } from '../scripted-nodes.js';

const ALL = ['n1', 'n2', 'n3', 'n4', 'n5'];
/** Long enough for the client to refresh its ring. */
const OLD_MS = 11_000;

/** The view of a node that considers only `living` alive among `members`. */
function viewOf(living: readonly string[], members = ALL, epoch = 7): DescribeView {
  const nodes = members.map((name, i): DescribedNode => ({
    ...DESCRIBE.nodes[0]!,
    nodeId: name,
    name,
    host: name,
    liveness: living.includes(name) ? 'up' : 'down',
    addressHost: name,
    clientPort: 1,
    tokens: [0, 1, 2, 3].map((turn) => 4096 * (turn * 0x4_0000 + i * 0xcccc)),
  }));
  return { ...DESCRIBE, epoch, nodeId: members[0]!, nodes };
}

/** A client of nodes that each return their current entry in `views`. */
function clientOf(views: ReadonlyMap<string, DescribeView>): ScriptedNodes {
  return new ScriptedNodes(acknowledged, {
    routing: 'token',
    describe: (name) => views.get(name),
  });
}

/** The nodes that coordinate 40 writes after the client has fetched the ring. */
async function coordinators(nodes: ScriptedNodes): Promise<readonly string[]> {
  const write = async (key: string): Promise<unknown> =>
    await nodes.end(nodes.client.put(utf8Encode(key), utf8Encode('v')));
  await write('first');
  await nodes.scheduler.advance(100);
  const before = nodes.requests.length;
  for (let i = 0; i < 40; i++) await write(`k${i}`);
  return [...new Set(nodes.requests.slice(before).map(({ node }) => node))].toSorted();
}

describe("a client's copy of the ring", () => {
  it('comes from one node while most nodes are alive', async () => {
    const nodes = clientOf(new Map([['n1', viewOf(['n1', 'n2', 'n3'])]]));
    expect(await coordinators(nodes)).toEqual(['n1', 'n2', 'n3']);
    expect(nodes.described).toEqual(['n1']);
  });

  it('comes from a node that sees more live peers if the first reports most as down', async () => {
    const views = new Map(ALL.map((name) => [name, viewOf(ALL.slice(1))]));
    views.set('n1', viewOf(['n1']));
    const nodes = clientOf(views);
    expect(await coordinators(nodes)).toEqual(ALL.slice(1));
  });

  it('recovers from the view of an isolated node that reports all others as down', async () => {
    const views = new Map([['n1', viewOf(['n1'])]]);
    const nodes = clientOf(views);
    expect(await coordinators(nodes)).toEqual(['n1']);
    for (const name of ALL.slice(1)) views.set(name, viewOf(ALL.slice(1)));
    await nodes.scheduler.advance(OLD_MS);
    expect(await coordinators(nodes)).toEqual(ALL.slice(1));
  });

  it('is refreshed by random nodes, and follows liveness within an epoch', async () => {
    const views = new Map(ALL.map((name) => [name, viewOf(ALL)]));
    const nodes = clientOf(views);
    for (let i = 0; i < 25; i++) {
      await nodes.end(nodes.client.put('k', 'v'));
      await nodes.scheduler.advance(OLD_MS);
    }
    expect(new Set(nodes.described)).toEqual(new Set(ALL));
    for (const name of ALL) views.set(name, viewOf(ALL.slice(1)));
    expect(await coordinators(nodes)).toEqual(ALL.slice(1));
  });

  it('is never replaced by an older epoch', async () => {
    const views = new Map(ALL.map((name) => [name, viewOf(ALL)]));
    const nodes = clientOf(views);
    expect(await coordinators(nodes)).toEqual(ALL);
    for (const name of ALL) views.set(name, viewOf(['n1', 'n2'], ['n1', 'n2'], 6));
    await nodes.scheduler.advance(OLD_MS);
    expect(await coordinators(nodes)).toEqual(ALL);
    for (const name of ALL.slice(3)) views.set(name, viewOf(['n4', 'n5'], ALL, 8));
    await nodes.scheduler.advance(OLD_MS);
    await coordinators(nodes);
    await nodes.scheduler.advance(OLD_MS);
    expect(await coordinators(nodes)).toEqual(['n4', 'n5']);
  });

  it('is replaced by the ring of another cluster at any epoch', async () => {
    const views = new Map([['n1', viewOf(ALL)]]);
    const nodes = clientOf(views);
    expect(await coordinators(nodes)).toEqual(ALL);
    const other = { ...viewOf(['n1', 'n2'], ['n1', 'n2'], 3), clusterId: 'another' };
    for (const name of ALL) views.set(name, { ...other, nodeId: name });
    await nodes.scheduler.advance(OLD_MS);
    expect(await coordinators(nodes)).toEqual(['n1', 'n2']);
  });
});
