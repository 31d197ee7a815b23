import { describe, expect, it } from 'vitest';
import { Connections } from '../../../../src/client/cluster/connections.js';
import { StallDetector } from '../../../../src/client/operations/stall-detector.js';
import { utf8Encode } from '../../../../src/stdx/bytes.js';
import { ScriptedNodes } from '../scripted-nodes.js';

const GET = {
  kind: 'get',
  namespace: 'default',
  key: utf8Encode('k'),
  level: '',
  trace: false,
} as const;

/** Stalls a node with 5,000 attempts, and returns how many were offered a hedge at each moment. */
async function offers({ isDeclined }: { readonly isDeclined: boolean }): Promise<number[]> {
  const { process, scheduler, transport } = new ScriptedNodes(() => undefined);
  const connections = new Connections(transport, process, {
    admit: () => undefined,
    clusterId: undefined,
  });
  const detector = new StallDetector(process, connections);
  const counts = new Map<number, number>();
  const onStall = (): boolean => {
    counts.set(scheduler.nowMs(), (counts.get(scheduler.nowMs()) ?? 0) + 1);
    return isDeclined;
  };
  for (let i = 0; i < 5_000; i++)
    detector.watch(connections.to({ host: 'n1', port: 1 }), GET, { onStall });
  await scheduler.advance(1_000);
  return [...counts.values()];
}

describe('the attempts on a stalled node', () => {
  it('are all offered a hedge at once', async () => {
    expect(await offers({ isDeclined: false })).toEqual([5_000]);
  });

  it('are offered one again, but only a few at a time, while none can be hedged', async () => {
    const counts = await offers({ isDeclined: true });
    expect(counts.length).toBeGreaterThan(1);
    expect(Math.max(...counts)).toBeLessThan(50);
  });
});

it('a node that has answered a probe does not stall again for the same attempt', async () => {
  const { process, scheduler, transport } = new ScriptedNodes(() => undefined);
  const connections = new Connections(transport, process, {
    admit: () => undefined,
    clusterId: undefined,
  });
  const detector = new StallDetector(process, connections);
  const sendTo = (host: string) =>
    detector.watch(connections.to({ host, port: 1 }), GET, { onStall: () => false }).health;
  const health = sendTo('n1');
  await scheduler.advance(1_000);
  expect(health.isStalled).toBe(true);
  health.recordReply(process.monotonicMs());
  sendTo('n2');
  await scheduler.advance(1_000);
  expect(health.isStalled).toBe(false);
  sendTo('n1');
  await scheduler.advance(1_000);
  expect(health.isStalled).toBe(true);
});
