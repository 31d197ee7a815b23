import { beforeAll, describe, expect, it, vi } from 'vitest';
import { renderCampaign } from '../../../src/cli/sim/render-campaign.js';
import { runSeeds, type Campaign } from '../../../src/cli/sim/run-seeds.js';
import { withSimHost } from '../../../src/cli/sim/sim-host.js';
import { inThisThread } from '../../../src/cli/sim/sim-runner.js';
import { WriteQuorum } from '../../../src/node/coordinator/write-quorum.js';
import { parseScenario } from '../../../src/sim/faults/scenario-file.js';
import { PLAIN_OPTIONS } from '../../support/cli/plain-options.js';

const replay = {
  of: '5 nodes',
  about: '',
  command: (seed: number): string => `kv sim run --seed ${seed}`,
  commandFor: (seed: number, file: string): string =>
    `kv sim run --seed ${seed} --faults ${file} --ring-changes`,
};

describe('a seed that breaks a rule', () => {
  let campaign: Campaign;
  const messages: string[] = [];
  const shares: number[] = [];

  beforeAll(async () => {
    // Planted bug: one replica's reply acknowledges a write, so the first fault can lose it.
    const verdict = vi.spyOn(WriteQuorum.prototype, 'verdict').mockImplementation(function (
      this: WriteQuorum,
    ) {
      return this.states.includes('confirmed') ? 'acknowledged' : this.verdictOfReplies();
    });
    const { faults } = parseScenario(
      'nodes 5\nminutes 0.6\nat 12s partition n1 | n2,n3,n4,n5,c1,c2,c3 for 4s\nat 20s partition n1,n2,c1 | n3,n4,n5,c2,c3 for 15s',
    );
    const plan = {
      seeds: { from: 10, to: 11 },
      options: { nodes: 5, clients: 3, minutes: 0.6, faults },
      minimize: true,
    };
    let nowMs = 0;
    const watch = {
      nowMs: () => (nowMs += 100),
      ran: async (): Promise<void> => undefined,
      broke: async (seed: number, { rule }: { rule: string }): Promise<void> => {
        messages.push(`${seed} ${rule}`);
      },
      minimizing: async (): Promise<void> => undefined,
      working: async (_: Campaign, share: number): Promise<void> => {
        shares.push(share);
      },
    };
    campaign = await withSimHost((host) => runSeeds(plan, watch, inThisThread(host)));
    verdict.mockRestore();
  });

  it('is reported immediately, and at the end with a timeline, minimal scenario and replay command', () => {
    expect(messages.length).toBe(campaign.totals.found);
    const [found] = campaign.found;
    expect(found?.violations[0]?.rule).toBe('acknowledged-write-lost');
    const text = renderCampaign(campaign, replay, PLAIN_OPTIONS);
    expect(text).toContain(`rules broken by ${campaign.totals.found} of 2 seeds`);
    expect(text).toContain(`acknowledged-write-lost at `);
    expect(text).toMatch(/timeline.* for key \S+\n +\d+\.\d{3}s {2}/);
    expect(text).toContain('smallest scenario found');
    expect(text).toMatch(
      /save the scenario as FILE, then run kv sim run .* --faults FILE --ring-changes/,
    );
    expect(found?.minimized).toContain('Breaks acknowledged-write-lost with seed');
    expect(text).toContain(`replay: kv sim run --seed ${found?.seed ?? 0}`);
  });

  it('is summarised by its broken rules if it is the only seed', () => {
    const totals = { ...campaign.totals, seeds: 1, found: 1 };
    const one = { ...campaign, totals, lines: campaign.lines.slice(0, 1) };
    const text = renderCampaign(one, replay, PLAIN_OPTIONS);
    expect(text).toMatch(/^seed 10 {2}broken: acknowledged-write-lost.* {2}trace /);
  });

  it('reports progress while it runs', () => {
    expect(shares.length).toBeGreaterThan(campaign.totals.seeds * 5);
    expect(Math.max(...shares)).toBeLessThan(1);
  });

  it('has a timeline of client results, replica writes and faults', () => {
    const timeline = campaign.found[0]?.timeline
      .map(({ who, what }) => `${who} ${what}`)
      .join('\n');
    expect(timeline).toMatch(/c\d starts put #\d+ of c\d\.\d+ at /);
    expect(timeline).toMatch(/c\d finishes #\d+: acknowledged at /);
    expect(timeline).toMatch(/n\d has stored c\d\.\d+ at /);
    expect(timeline).toMatch(/n\d finds (nothing|c\d\.\d+ at \S+) in its own store/);
    expect(timeline).toMatch(/FAULT partition/);
  });

  it('shrinks to a valid scenario that is no larger', () => {
    const smallest = parseScenario(campaign.found[0]?.minimized ?? '');
    expect(smallest.faults.length).toBeLessThanOrEqual(2);
    expect(smallest.nodes).toBeLessThanOrEqual(5);
  });
});
