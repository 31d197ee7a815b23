import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import type { DescribeView } from '../../../src/core/views/describe-views.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { DESCRIBE } from '../../support/views/every-field.js';
import { acknowledged, ScriptedNodes } from './scripted-nodes.js';

const DOORS = ['door1', 'door2'];
const INNER = ['inner1', 'inner2', 'inner3'];

/** Each external endpoint leads to a node that advertises only internal addresses. */
function viewFrom(door: string): DescribeView | undefined {
  if (!DOORS.includes(door)) return undefined;
  const nodes = INNER.map((name, i) => ({
    ...DESCRIBE.nodes[0]!,
    ...{ nodeId: name, name, host: name, dc: 'dc1', addressHost: name, clientPort: 1 },
    tokens: [0, 1, 2, 3].map((turn) => 4096 * (turn * 0x4_0000 + i * 0xaaaa)),
  }));
  const namespaces = [{ name: 'default', copies: { dc1: 3 } }];
  return { ...DESCRIBE, nodeId: 'inner1', nodes, namespaces };
}

describe('a client that cannot reach the addresses that nodes advertise', () => {
  it.each(['broken', 'connecting'] as const)(
    'rotates through its configured endpoints while direct connections are %s',
    async (state) => {
      const nodes = new ScriptedNodes(
        (request) =>
          DOORS.includes(request.node)
            ? acknowledged(request)
            : new KvError('KV_UNREACHABLE', `${request.node}: connection refused`),
        {
          endpoints: DOORS.map((host) => ({ host, port: 1 })),
          routing: 'token',
          describe: viewFrom,
          state: (node) => (DOORS.includes(node) ? 'ready' : state),
        },
      );
      const put = (i: number): Promise<unknown> => {
        const key = utf8Encode(`k${i}`);
        return nodes.client.put(key, key, { level: i % 2 === 0 ? 'quorum' : 'local-quorum' });
      };
      await nodes.end(put(0));
      const all = Promise.all(Array.from({ length: 600 }, (_, i) => put(i)));
      expect(await nodes.end(all)).toHaveLength(600);
      expect(nodes.requests).toHaveLength(601);
      for (const door of DOORS)
        expect(nodes.requests.filter(({ node }) => node === door).length).toBeGreaterThan(200);
    },
  );
});
