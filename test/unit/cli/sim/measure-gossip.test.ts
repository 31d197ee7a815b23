import { describe, expect, it } from 'vitest';
import { gossipPlan } from '../../../../src/cli/sim/gossip-flags.js';
import { gossipGoals } from '../../../../src/cli/sim/gossip-goals.js';
import {
  measureGossip,
  type GossipReport,
  type GossipRow,
} from '../../../../src/cli/sim/measure-gossip.js';
import { renderGossipReport } from '../../../../src/cli/sim/render-gossip.js';
import { PLAIN_OPTIONS } from '../../../support/cli/plain-options.js';

const FLAGS = {
  nodes: '100',
  loss: '0,1,5,20',
  minutes: undefined,
  hours: undefined,
  whole: false,
  model: false,
  seed: '1',
};

const ROW: GossipRow = {
  lossPercent: 5,
  rounds: [5, 5, 5, 5, 6],
  bytesPerNodeSecond: 57_435,
  bytesToReachAll: 86_152_490,
  cpuMsToReachAll: 1_350,
  largestMessageBytes: 21_470,
  suspicions: 15,
  deaths: 0,
};

const REPORT: GossipReport = {
  nodes: 300,
  losses: [0.05, 0.2],
  seed: 1,
  engine: 'model',
  lengthMs: 60_000,
  cpuMsPerExchange: 0.3,
  rows: [ROW, { ...ROW, lossPercent: 20, rounds: [6, 6, 6, 6, 6], suspicions: 12_345, deaths: 2 }],
};

describe('the plan of kv sim gossip', () => {
  it('uses full nodes for small clusters and a model for large ones, unless overridden', () => {
    expect(gossipPlan(FLAGS)).toEqual({
      nodes: 100,
      losses: [0, 0.01, 0.05, 0.2],
      seed: 1,
      engine: 'whole',
      lengthMs: 30_000,
    });
    expect(gossipPlan({ ...FLAGS, nodes: '101' })).toMatchObject({
      engine: 'model',
      lengthMs: 60_000,
    });
    expect(gossipPlan({ ...FLAGS, nodes: '1000', whole: true }).engine).toBe('whole');
    expect(gossipPlan({ ...FLAGS, model: true }).engine).toBe('model');
    expect(gossipPlan({ ...FLAGS, nodes: '5000' }).lengthMs).toBe(12_000);
  });

  it('accepts minutes or hours, and loss rates with or without a percent sign', () => {
    expect(gossipPlan({ ...FLAGS, hours: '24' }).lengthMs).toBe(86_400_000);
    expect(gossipPlan({ ...FLAGS, minutes: '0.5' }).lengthMs).toBe(30_000);
    expect(gossipPlan({ ...FLAGS, loss: '5%, 12.5' }).losses).toEqual([0.05, 0.125]);
  });

  it.each([
    [{ nodes: '1' }, '--nodes takes a number from 2 to 10000, not "1"'],
    [{ nodes: '10001' }, '--nodes takes a number from 2 to 10000, not "10001"'],
    [{ nodes: 'x' }, '--nodes takes a number from 2 to 10000, not "x"'],
    [{ nodes: '2.5' }, '--nodes takes a whole number, not 2.5'],
    [
      { nodes: '1001', whole: true },
      '--nodes with --whole takes a number from 2 to 1000, not 1001',
    ],
    [{ loss: '5,x' }, '--loss takes a number from 0 to 90, not "x"'],
    [{ loss: '5,' }, '--loss takes a number from 0 to 90, not ""'],
    [{ loss: '91' }, '--loss takes a number from 0 to 90, not "91"'],
    [{ loss: '1,2,3,4,5,6,7,8,9' }, '--loss takes at most 8 values'],
    [{ minutes: '0' }, '--minutes takes a number from 0.05 to 10080, not "0"'],
    [{ hours: '169' }, '--hours takes a number from 0.001 to 168, not "169"'],
    [{ seed: 'x' }, '--seed takes whole numbers'],
  ])('rejects %j', (flags, message) => {
    expect(() => gossipPlan({ ...FLAGS, ...flags })).toThrow(message);
  });
});

describe('the gossip goals', () => {
  it('use the worst result at up to 5 % loss', () => {
    expect(gossipGoals(REPORT)).toEqual([
      { goal: 'an update reaches all nodes within 6 rounds', met: true },
      { goal: 'no false death in 1m (the goal is 1h)', met: true },
      { goal: 'no message over 64 KiB', met: true },
    ]);
  });

  it('fail on one extra round, one death or one extra byte', () => {
    const worse = { rounds: [5, 7], deaths: 1, largestMessageBytes: 65_537 };
    const goals = gossipGoals({ ...REPORT, rows: [{ ...ROW, ...worse }] });
    expect(goals.map(({ met }) => met)).toEqual([false, false, false]);
  });

  it('are omitted if every loss rate is higher', () => {
    expect(gossipGoals({ ...REPORT, rows: [{ ...ROW, lossPercent: 20 }] })).toEqual([]);
  });
});

describe('the report of kv sim gossip', () => {
  it('matches its snapshot', () => {
    expect(renderGossipReport(REPORT, PLAIN_OPTIONS)).toMatchInlineSnapshot(`
      "300 nodes   fanout 3, a round every 1.0s   seed 1   0.3ms CPU per exchange
      suspicions and deaths (all false) in 1m, using a model of each node
      LOSS  ROUNDS   BYTES   CPU  PER NODE  LARGEST  SUSPECTED  DEAD
        5%     5/6  82 MiB  1.4s  56 KiB/s   21 KiB         15     0
       20%       6  82 MiB  1.4s  56 KiB/s   21 KiB      12.3k     2
      ROUNDS (median/worst of 5), BYTES and CPU:
      cluster totals until an update reaches all nodes
      at up to 5% loss
        yes  an update reaches all nodes within 6 rounds
        yes  no false death in 1m (the goal is 1h)
        yes  no message over 64 KiB
      "
    `);
  });

  it('has one row per loss rate and the same figures for the same seed', async () => {
    const plan = gossipPlan({ ...FLAGS, nodes: '8', loss: '0,30', minutes: '0.2' });
    const messages: string[] = [];
    const reportProgress = async (text: () => string): Promise<void> => void messages.push(text());
    const report = await measureGossip(plan, reportProgress);
    const comparable = (rows: readonly GossipRow[]): object[] =>
      rows.map((row) => ({ ...row, cpuMsToReachAll: 0 }));
    expect(report.rows.map(({ lossPercent }) => lossPercent)).toEqual([0, 30]);
    expect(report.rows[0]).toMatchObject({ suspicions: 0, deaths: 0 });
    expect(report.rows[0]?.cpuMsToReachAll).toBeGreaterThan(0);
    expect(messages).toContain('30 % loss: propagating update 5 of 5');
    const again = await measureGossip({ ...plan, losses: [0.3] }, reportProgress);
    expect(comparable(again.rows)).toEqual(comparable(report.rows.slice(1)));
  });
});
