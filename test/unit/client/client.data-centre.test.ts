import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { DescribedNode, DescribeView } from '../../../src/core/views/describe-views.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { DESCRIBE } from '../../support/views/every-field.js';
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
    { name: 'serial', copies: { east: 3, west: 3 }, mode: 'serial', home: 'east' } as const,
  ];
  return { ...DESCRIBE, nodeId: name, nodes: NAMES.map(node), namespaces };
}

/** A client with one endpoint in each data centre. */
function clientOf(script: Script, options: ScriptedOptions = {}): ScriptedNodes {
  const endpoints = ['east1', 'west1'].map((host) => ({ host, port: 1 }));
  return new ScriptedNodes(script, { endpoints, routing: 'token', describe: viewOf, ...options });
}

/** Writes 40 keys in sequence and returns the nodes that received requests. */
async function writeRequests(
  nodes: ScriptedNodes,
  options: { readonly level: string; readonly namespace?: string },
): Promise<readonly string[]> {
  for (let i = 0; i < 40; i++) {
    const key = utf8Encode(`k${i}`);
    await nodes.end(nodes.client.put(key, key, options));
  }
  return [...new Set(nodes.requests.map((request) => request.node))].toSorted();
}

const refusedBy =
  (names: readonly string[]): Script =>
  (request) =>
    names.includes(request.node)
      ? new KvError('KV_UNREACHABLE', `${request.node}: connection refused`)
      : acknowledged(request);

describe('a client of a cluster with two data centres', () => {
  it('uses every node in the data centre of the first endpoint that responds', async () => {
    expect(await writeRequests(clientOf(acknowledged), { level: 'local-quorum' })).toEqual(EAST);
    const describeWest = (name: string): DescribeView | undefined =>
      name === 'east1' ? undefined : viewOf(name);
    const nodes = clientOf(acknowledged, { describe: describeWest });
    expect(await writeRequests(nodes, { level: 'local-quorum' })).toEqual(WEST);
  });

  it.each([undefined, 'east'])(
    'stays local when a remote node refreshes its ring (dc: %s)',
    async (dc) => {
      let silent: readonly string[] = [];
      const nodes = clientOf(acknowledged, {
        dc,
        describe: (name) => (silent.includes(name) ? undefined : viewOf(name)),
      });
      await writeRequests(nodes, { level: 'local-quorum' });
      silent = EAST;
      await nodes.scheduler.advance(11_000);
      expect(await writeRequests(nodes, { level: 'local-quorum' })).toEqual(EAST);
      expect(WEST).toContain(nodes.described.at(-1));
    },
  );

  it('uses the configured data centre from the first operation', async () => {
    const nodes = clientOf(acknowledged, { dc: 'west' });
    expect(await writeRequests(nodes, { level: 'local-one' })).toEqual(WEST);
  });

  it('rotates through local nodes for keys without a local replica', async () => {
    const options = { level: 'quorum', namespace: 'western' };
    const nodes = clientOf(acknowledged);
    // The first endpoint gets every request until the ring is known.
    expect(await writeRequests(nodes, options)).toEqual(EAST);
  });

  it('fails over to the other data centre, except at a local level', async () => {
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
        /^(east\d: connection refused; ){3}local-quorum only uses nodes in data centre east$/,
      ),
    );
    expect(local.requests.filter((request) => !EAST.includes(request.node))).toEqual([]);
  });

  it('reports no known endpoints for an unknown data centre', async () => {
    const nodes = clientOf(acknowledged, { dc: 'north' });
    const key = utf8Encode('k');
    const failed = await nodes.end(nodes.client.put(key, key, { level: 'local-one' }));
    expect(failed).toMatchObject({
      code: 'KV_UNREACHABLE',
      message: 'no known endpoints; local-one only uses nodes in data centre north',
    });
    expect(nodes.requests).toEqual([]);
    expect(await nodes.end(nodes.client.put(key, key))).toMatchObject({ kind: 'written' });
  });

  it('is not ready with a data centre that the cluster lacks', async () => {
    const wrong = clientOf(acknowledged, { dc: 'north' });
    expect(await wrong.end(wrong.client.ready())).toMatchObject({
      code: 'KV_CONFIG_INVALID',
      message: expect.stringMatching(/north.*east, west/) as string,
    });
    const right = clientOf(acknowledged, { dc: 'west' });
    expect(await right.end(right.client.ready())).toBeUndefined();
  });

  it('also stays local with routing any', async () => {
    const nodes = clientOf(refusedBy(['east1']), { routing: 'any' });
    expect(await writeRequests(nodes, { level: 'local-quorum' })).toEqual(['east1']);
    const western = clientOf(acknowledged, { routing: 'any', dc: 'west' });
    expect(await writeRequests(western, { level: 'local-quorum' })).toEqual(['west1']);
  });

  it('fails a local operation if no node reports its data centre', async () => {
    const nodes = clientOf(acknowledged, { describe: () => undefined });
    const key = utf8Encode('k');
    const failed = await nodes.end(nodes.client.put(key, key, { level: 'local-one' }));
    expect(failed).toMatchObject({ code: 'KV_UNREACHABLE', outcome: 'not_applied' });
    expect(nodes.requests).toEqual([]);
  });
});

describe('a namespace whose default level is local', () => {
  const STALE = {
    kind: 'read',
    found: false,
    value: undefined,
    version: undefined,
    expiresAtMs: undefined,
    coordinator: '',
    tookMs: 1,
    trace: undefined,
  } as const;
  const namespaces = [
    { name: 'local', copies: { east: 3, west: 3 }, defaultLevel: 'local-quorum' },
    { name: 'global', copies: { east: 3, west: 3 }, defaultLevel: 'quorum' },
  ];

  function clientWith(down: readonly string[], options: ScriptedOptions): ScriptedNodes {
    const isDown = (name: string): boolean => down.includes(name);
    return clientOf(
      (sent) => (isDown(sent.node) ? new KvError('KV_UNREACHABLE', sent.node) : STALE),
      {
        describe: (name) => (isDown(name) ? undefined : { ...viewOf(name), namespaces }),
        state: (name) => (isDown(name) ? 'broken' : 'ready'),
        ...options,
      },
    );
  }

  describe.each(['token', 'any'] as const)('with routing %s', (routing) => {
    it.each(['local', 'created later'])(
      'is not read in another data centre: %s',
      async (namespace) => {
        const down: string[] = [];
        const nodes = clientWith(down, { routing });
        await nodes.end(nodes.client.get('k', { namespace }));
        await nodes.scheduler.advance(100);
        down.push(...EAST);
        expect(await nodes.end(nodes.client.get('k', { namespace }))).toMatchObject({
          code: 'KV_UNREACHABLE',
          message: expect.stringContaining('only uses nodes in data centre east') as string,
        });
        expect(nodes.requests.filter((sent) => WEST.includes(sent.node))).toEqual([]);
        for (const options of [{ namespace: 'global' }, { namespace, level: 'one' }])
          expect(await nodes.end(nodes.client.get('k', options))).toMatchObject({ found: false });
      },
    );

    it('is not read there by a client that starts while its own is down', async () => {
      const nodes = clientWith(EAST, { routing, dc: 'east' });
      const read = await nodes.end(nodes.client.get('k', { namespace: 'local' }));
      expect(read).toMatchObject({ code: 'KV_UNREACHABLE' });
      expect(nodes.requests.filter((sent) => WEST.includes(sent.node))).toEqual([]);
    });
  });
});

describe('a client of a cluster in one data centre', () => {
  it('can use unadvertised endpoints, even at a local level', async () => {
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

describe('a burst of operations', () => {
  it('goes to one local replica in messages of up to 128', async () => {
    const nodes = clientOf(acknowledged, { dc: 'west', gathers: true });
    const burst = async (length: number): Promise<number[]> => {
      nodes.requests.length = 0;
      const put = (_: unknown, i: number): Promise<unknown> =>
        nodes.client.put(`k${i}`, 'v', { namespace: 'western' });
      await nodes.end(Promise.all(Array.from({ length }, put)));
      const counts = WEST.map(
        (name) => nodes.requests.filter((request) => request.node === name).length,
      );
      return counts.toSorted((a, b) => a - b);
    };
    // Load the ring and widen the window.
    await burst(5_000);

    expect(await burst(150)).toEqual([0, 22, 128]);
  });

  it('goes to one replica in the home data centre of a serial namespace', async () => {
    const nodes = clientOf(acknowledged, { dc: 'west', gathers: true });
    const put = (_: unknown, i: number): Promise<unknown> =>
      nodes.client.put(`k${i}`, 'v', { namespace: 'serial' });
    await nodes.end(Promise.all(Array.from({ length: 5_000 }, put)));
    nodes.requests.length = 0;
    await nodes.end(Promise.all(Array.from({ length: 100 }, put)));

    const request = new Set(nodes.requests.map((one) => one.node));
    expect([...request]).toEqual([expect.stringMatching(/^east/)]);
  });
});

describe('a client with a rack', () => {
  /** Each data centre has a rack of its own, and one named `shared`. */
  function withRacks(name: string): DescribeView {
    const view = viewOf(name);
    const rackOf = ({ host, dc }: DescribedNode): string =>
      host.endsWith('3') ? 'shared' : `${dc}-a`;
    return { ...view, nodes: view.nodes.map((one) => ({ ...one, rack: rackOf(one) })) };
  }

  it.each([
    [{ rack: 'west-a' }, 'west', []],
    [{ rack: 'east-a' }, 'east', []],
    [{ rack: 'shared' }, 'east', []],
    [{ rack: 'west-a', dc: 'east' }, 'east', [/in data centre west/]],
    [{ rack: 'north-a' }, 'east', [/east-a, shared.*west-a/]],
  ])('%j uses data centre %s if the east replies first', async (options, dc, warned) => {
    const warnings: string[] = [];
    const onWarning = ({ message }: KvError): number => warnings.push(message);
    const nodes = clientOf(acknowledged, { ...options, describe: withRacks, onWarning });
    const used = await writeRequests(nodes, { level: 'local-quorum' });
    expect([...new Set(used.map((name) => name.slice(0, 4)))]).toEqual([dc]);
    expect(warnings).toEqual(warned.map((text): unknown => expect.stringMatching(text)));
  });
});

it.each([
  ['quorum', true],
  ['local-quorum', false],
])(
  'a call that waits for replicas at the default level %s goes abroad: %s',
  async (level, goes) => {
    const lacking = new KvError('KV_UNAVAILABLE', 'too few replicas');
    const namespaces = [{ name: 'default', copies: { east: 3, west: 3 }, defaultLevel: level }];
    const nodes = clientOf(
      (sent) => (sent.node.startsWith('east') ? lacking : acknowledged(sent)),
      {
        describe: (name) => ({ ...viewOf(name), namespaces }),
      },
    );
    await nodes.end(nodes.client.put('first', 'v', { level: 'quorum' }));
    expect((await nodes.end(nodes.client.put('k', 'v'))) instanceof KvError).toBe(!goes);
  },
);
