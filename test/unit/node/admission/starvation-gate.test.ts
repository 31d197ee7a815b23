import { expect, it } from 'vitest';
import { KvClient } from '../../../../src/client/client.js';
import type { ClientConnection, Endpoint } from '../../../../src/client/transport.js';
import { KvError } from '../../../../src/core/errors.js';
import { LatencyMeter } from '../../../../src/measures/latency-meter.js';
import { StarvationGate } from '../../../../src/node/admission/starvation-gate.js';
import { SeededRandom } from '../../../../src/sim/seeded-random.js';
import { overriding } from '../../../support/overriding.js';
import { SharedProcessor } from '../../../support/shared-processor.js';
import { acknowledged, ScriptedNodes } from '../../client/scripted-nodes.js';

const KEY = Uint8Array.of(1);
const NODES = ['n1', 'n2', 'n3'];
/** The time that a request or a reply waits for a starved node, which cannot see that wait. */
const UNSEEN_MS = 100;
const LOAD_MS = 12_000;

interface Load {
  /** The processor time of one operation, on a processor that the three nodes share. */
  readonly costMs: number;
  readonly clients: number;
  readonly callers: number;
  readonly isStarved?: boolean;
}

/** Runs library clients whose callers each put one value after another. */
async function outcomesOf({ costMs, clients, callers, isStarved = true }: Load) {
  const { scheduler, process: clock, transport } = new ScriptedNodes(() => undefined);
  const processor = new SharedProcessor(clock, costMs);
  const counts = { ok: 0, unknown: 0, refused: 0, timedOut: 0, attempts: 0 };
  const meter = new LatencyMeter(clock);
  const gates = NODES.map(
    (node) =>
      new StarvationGate({
        clock,
        meter,
        isStarved: () => isStarved,
        execute: (request, ms, done) =>
          processor.run(ms, (error) => {
            if (error !== undefined) counts.timedOut += 1;
            done(error ?? acknowledged({ node, request }));
          }),
      }),
  );
  const connect = (endpoint: Endpoint): ClientConnection =>
    overriding(transport.connect(endpoint), {
      operate: (request, ms, done) => {
        counts.attempts += 1;
        clock.after(UNSEEN_MS, () =>
          gates[NODES.indexOf(endpoint.host)]!.execute(request, ms, (result) =>
            clock.after(UNSEEN_MS, () => done(result)),
          ),
        );
      },
    });
  const call = async (client: KvClient): Promise<void> => {
    while (scheduler.nowMs() < LOAD_MS) {
      const end = await client.put(KEY, KEY).catch((error: unknown) => error);
      if (!(end instanceof KvError)) counts.ok += 1;
      else counts[end.outcome === 'not_applied' ? 'refused' : 'unknown'] += 1;
    }
  };
  const endpoints = NODES.map((host) => ({ host, port: 1 }));
  const options = { endpoints, clock, routing: 'any', clusterChoice: 'first' } as const;
  for (let seed = 1; seed <= clients; seed++) {
    const random = new SeededRandom(seed);
    const client = new KvClient({ transport: { connect }, random, ...options });
    for (let caller = 0; caller < callers; caller++) void call(client);
  }
  await scheduler.advance(LOAD_MS);
  return { ...counts, overloads: meter.errors.get('KV_OVERLOADED')?.count ?? 0 };
}

it('succeeds about as often under a flood as under a light load, and refuses the rest', async () => {
  const costMs = 80;
  const light = await outcomesOf({ costMs, clients: 4, callers: 4 });
  const flood = await outcomesOf({ costMs, clients: 16, callers: 32 });
  expect(light.refused + light.unknown).toBe(0);
  expect(flood.ok).toBeGreaterThan(0.8 * light.ok);
  expect([flood.unknown, flood.timedOut]).toEqual([0, 0]);
  // Refusals cost a real node time too.
  expect(flood.attempts).toBeLessThan(2_000);
  expect(flood.overloads).toBeGreaterThanOrEqual(Math.max(1, flood.refused));
});

it('a client spares a starved node hedges and probes', async () => {
  const refusal = new KvError('KV_OVERLOADED', 'overloaded', { retryAfterMs: 1 });
  // Both nodes refuse once, and then take long.
  const nodes = new ScriptedNodes((sent, number) => (number < 2 ? refusal : acknowledged(sent)), {
    serveMs: 600,
  });
  // With a level, the client needs no ring, so any `describe` would be a probe.
  const remove = () => nodes.client.delete(KEY, { level: 'quorum' });
  await nodes.end(remove());
  const first = remove();
  await nodes.scheduler.advance(550);
  await nodes.end(Promise.all([first, remove()]));
  expect([nodes.client.stats().hedges, nodes.described]).toEqual([0, []]);
});

it('refuses nothing and soon runs everything on a quick node that only seems starved', async () => {
  const load = { costMs: 0.1, clients: 2, callers: 8 };
  const free = await outcomesOf({ isStarved: false, ...load });
  const gated = await outcomesOf(load);
  expect(gated.attempts - gated.ok).toBeLessThanOrEqual(16);
  expect(gated.ok).toBeGreaterThan(0.95 * free.ok);
});
