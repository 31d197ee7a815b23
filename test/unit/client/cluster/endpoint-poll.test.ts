import { describe, expect, it } from 'vitest';
import { EndpointPoll, majorityOf } from '../../../../src/client/cluster/endpoint-poll.js';
import type { DescribeView } from '../../../../src/core/views/describe-views.js';
import { ScriptedNodes, viewOf } from '../scripted-nodes.js';

/** A name gives the node's cluster, host and number. A cluster with a capital letter has no data. */
function describeNode(name: string): DescribeView {
  const view = viewOf(name, [name]);
  const nodes = view.nodes.map((node) => ({ ...node, dc: 'dc1', host: name[1]! }));
  return { ...view, nodes, clusterId: name[0]!, opened: /^[a-z]/.test(name) };
}

describe('a poll of endpoints of different clusters', () => {
  it.each([
    ['counts the nodes of a host once', 'ax1 ax2 ax3 by1 bz1', 'b'],
    ['breaks a tie of nodes by hosts', 'ax1 ax2 by1 bz1', 'b'],
    ['breaks a tie of hosts by nodes', 'ax1 by1 by2', 'b'],
    ['counts the nodes if all share a host', 'ax1 bx2 bx3', 'b'],
    ['does not let hosts without data outvote nodes with data', 'ax1 ax2 ax3 By1 Bz1', 'a'],
    ['finds no majority in a full tie', 'ax1 by1', undefined],
  ])('%s', async (_, names, expected) => {
    const nodes = new ScriptedNodes(() => undefined, { describe: describeNode });
    const connections = names.split(' ').map((host) => nodes.transport.connect({ host, port: 1 }));
    const poll = new EndpointPoll(nodes.process, connections, () => undefined);
    await nodes.end(poll.settled({ graceMs: 100, tieMs: 0 }));
    expect(majorityOf(poll.votes())?.clusterId).toBe(expected);
    expect(poll.isUndecided()).toBe(expected === undefined);
  });
});
