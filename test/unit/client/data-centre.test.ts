import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { DescribedNode, DescribeView } from '../../../src/core/views/describe-views.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { DESCRIBE } from '../../integration/example-views.js';
import {
  acknowledged,
  ScriptedNodes,
  type Script,
  type ScriptedOptions,
} from './scripted-nodes.js';

const NAMES = ['east1', 'west1', 'east2', 'west2', 'east3', 'west3'];
const EAST = ['east1', 'east2', 'east3'];
const WEST = ['west1', 'west2', 'west3'];

function node(name: string, number: number): DescribedNode {
  return {
    ...DESCRIBE.nodes[0]!,
    nodeId: name,
    name,
    host: name,
    dc: name.slice(0, 4),
    addressHost: name,
    clientPort: 1,
    tokens: [0, 1, 2, 3].map((turn) => 4096 * (turn * 0x4_0000 + number * 0xaaaa)),
  };
}

function viewOf(name: string): DescribeView {
  const namespaces = [
    { name: 'default', copies: { east: 2, west: 2 } },
    { name: 'western', copies: { east: 0, west: 3 } },
  ];
  return { ...DESCRIBE, nodeId: name, nodes: NAMES.map(node), namespaces };
}

/** A client that was given a node of each data centre. */
function clientOf(script: Script, options: ScriptedOptions = {}): ScriptedNodes {
  const endpoints = ['east1', 'west1'].map((host) => ({ host, port: 1 }));
  return new ScriptedNodes(script, { endpoints, routing: 'token', describe: viewOf, ...options });
}

/** The nodes that were asked to write 40 keys, one after the other. */
async function askedToWrite(
  nodes: ScriptedNodes,
  options: { readonly level: string; readonly namespace?: string },
): Promise<readonly string[]> {
  for (let i = 0; i < 40; i++) {
    const key = utf8Encode(`k${i}`);
    await nodes.end(nodes.client.put(key, key, options));
  }
  return [...new Set(nodes.asked.map((asked) => asked.node))].toSorted();
}

const refusedBy =
  (names: readonly string[]): Script =>
  (asked) =>
    names.includes(asked.node)
      ? new KvError('KV_UNREACHABLE', `${asked.node}: connection refused`)
      : acknowledged(asked);

describe('a client of a cluster over two data centres', () => {
  it('stays in that of the first endpoint that answered, and uses all of its nodes', async () => {
    expect(await askedToWrite(clientOf(acknowledged), { level: 'local-quorum' })).toEqual(EAST);
    const describeWest = (name: string): DescribeView | undefined =>
      name === 'east1' ? undefined : viewOf(name);
    const nodes = clientOf(acknowledged, { describe: describeWest });
    expect(await askedToWrite(nodes, { level: 'local-quorum' })).toEqual(WEST);
  });

  it('stays in the one that it is told, from the first operation on', async () => {
    const nodes = clientOf(acknowledged, { dc: 'west' });
    expect(await askedToWrite(nodes, { level: 'local-one' })).toEqual(WEST);
  });

  it('sends a key that has no copy there to all nodes there in turn', async () => {
    const options = { level: 'quorum', namespace: 'western' };
    const nodes = clientOf(acknowledged);
    // Until the ring is known the first endpoint takes all.
    expect(await askedToWrite(nodes, options)).toEqual(EAST);
  });

  it('leaves it when no node there answers, but for a local level, and says so', async () => {
    const quorum = clientOf(refusedBy(EAST));
    const key = utf8Encode('k');
    const put = await quorum.end(quorum.client.put(key, key, { level: 'quorum' }));
    expect(put).toMatchObject({ kind: 'written' });

    const local = clientOf(refusedBy(EAST));
    const failed = await local.end(local.client.put(key, key, { level: 'local-quorum' }));
    expect(failed).toMatchObject({ code: 'KV_UNREACHABLE', outcome: 'not_applied' });
    expect(failed).toHaveProperty(
      'message',
      expect.stringMatching(
        /^(east\d: connection refused; ){3}local-quorum asks no node outside of data centre east$/,
      ),
    );
    expect(local.asked.filter((asked) => !EAST.includes(asked.node))).toEqual([]);
  });

  it('says that it knows no node of a data centre that there is not', async () => {
    const nodes = clientOf(acknowledged, { dc: 'north' });
    const key = utf8Encode('k');
    const failed = await nodes.end(nodes.client.put(key, key, { level: 'local-one' }));
    expect(failed).toMatchObject({
      code: 'KV_UNREACHABLE',
      message: 'no endpoint is known; local-one asks no node outside of data centre north',
    });
    expect(nodes.asked).toEqual([]);
    expect(await nodes.end(nodes.client.put(key, key))).toMatchObject({ kind: 'written' });
  });

  it('that asks only the endpoints given stays there, too', async () => {
    const nodes = clientOf(refusedBy(['east1']), { routing: 'any' });
    expect(await askedToWrite(nodes, { level: 'local-quorum' })).toEqual(['east1']);
    const western = clientOf(acknowledged, { routing: 'any', dc: 'west' });
    expect(await askedToWrite(western, { level: 'local-quorum' })).toEqual(['west1']);
  });

  it('ends an operation in time when no node tells where it is', async () => {
    const nodes = clientOf(acknowledged, { describe: () => undefined });
    const key = utf8Encode('k');
    const failed = await nodes.end(nodes.client.put(key, key, { level: 'local-one' }));
    expect(failed).toMatchObject({ code: 'KV_UNREACHABLE', outcome: 'not_applied' });
    expect(nodes.asked).toEqual([]);
  });
});

describe('a client of a cluster in one data centre', () => {
  it('reaches it by endpoints that the cluster does not know, also at a local level', async () => {
    const endpoints = [{ host: 'forwarded', port: 1 }];
    const eastern = (): DescribeView => ({
      ...viewOf('east1'),
      nodes: viewOf('east1').nodes.filter(({ dc }) => dc === 'east'),
    });
    const nodes = clientOf(refusedBy(EAST), { endpoints, describe: eastern });
    const key = utf8Encode('k');
    const put = await nodes.end(nodes.client.put(key, key, { level: 'local-quorum' }));
    expect(put).toMatchObject({ coordinator: 'forwarded' });
  });
});
