import { describe, expect, it } from 'vitest';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { BootedCluster } from '../../support/cluster/booted-cluster.js';

describe('a node that pauses under load', () => {
  it('for 4.9 s is never marked down, and no quorum operation fails', async () => {
    const cluster = await BootedCluster.of(3, 21);
    const { client } = cluster.client('c1');
    const key = utf8Encode('k');
    await cluster.run(client.put(key, utf8Encode('0')));
    await cluster.scheduler.advance(10_000);

    const { process } = cluster.at('n2');
    process.pause();
    const endMs = cluster.scheduler.nowMs() + 4_900;
    let operations = 0;
    for (; cluster.scheduler.nowMs() < endMs; operations++) {
      await cluster.run(client.put(key, utf8Encode(`${operations}`)));
      await cluster.run(client.get(key));
      await cluster.scheduler.advance(20);
    }
    process.resume();
    // No operation waits for a timeout, which would take 2 s of the 4.9.
    expect(operations).toBeGreaterThan(150);
    await cluster.scheduler.advance(10_000);
    for (const { node } of cluster.running()) {
      const output = node.events.after(0, 1_000).map((event) => event.message);
      expect(output.filter((message) => /\bdown\b/.test(message))).toEqual([]);
    }
    expect(cluster.sees('n1', 'n2')).toBe('up');
  });
});
