import { describe, expect, it } from 'vitest';
import { StatusCluster } from '../../../../bench/size/status-cluster.js';
import { systemEnv } from '../../../../src/client/grpc/system-env.js';
import { GOSSIP_LIMITS } from '../../../../src/core/gossip-limits.js';
import { AdminService, WatchTick } from '../../../../src/generated/kv/v1/admin.js';
import { tickFromMessage, tickToMessage } from '../../../../src/rpc/wire/gossip-message.js';
import {
  preparedTick,
  withPreparedResponses,
} from '../../../../src/server/grpc/large-responses.js';
import { BootedCluster } from '../../../support/cluster/booted-cluster.js';
import { fakeTick, SIX_NODES } from '../../../support/tui/fake-cluster.js';
import { Bench } from '../states.js';
import { frame, plain, THEMES } from '../themes.js';

const text = ({ state }: Bench): string => frame(state, THEMES.mono).map(plain).join('\n');

describe('the Gossip view', () => {
  it('follows a simulated node through silence, probes, the verdicts and its return', async () => {
    const cluster = await BootedCluster.of(3);
    const bench = new Bench(80, 24, 'gossip');
    const after = async (seconds: number): Promise<string> => {
      for (let i = 0; i < seconds; i++) {
        await cluster.scheduler.advance(1000);
        bench.wait(1).tick(await cluster.run(cluster.at('n1').node.admin.tick(0)));
      }
      return text(bench);
    };
    expect(await after(15)).toMatch(/→ n2 got \d, sent \d/);
    expect(text(bench)).toMatch(/← n3 got \d, sent \d/);
    expect(bench.state.facts.tick?.activity?.exchanges).toHaveLength(GOSSIP_LIMITS.keptContacts);
    cluster.kill('n2');
    expect(await after(10)).toMatch(/suspect → \d probe rounds failed → down in 2 of 2, within/);
    for (const part of [
      /n2 failed/,
      /n2 no reply, nor via n3/,
      /probes +x/,
      /suspect 1.5 ·+.*[╭│]/,
    ])
      expect(text(bench)).toMatch(part);
    // Long afterwards, the verdict is still in sight and the axis has grown with phi.
    const late = await after(70);
    expect(late).toMatch(/probes +[x\d ]+┊[^]*n3 sees +━+\?+x+┊x+[^]*down ▲/);
    expect(Number(/ phi ([\d.]+) /.exec(late)?.[1])).toBeGreaterThan(20);
    const marks = Array.from(/probes +([x\d ]+)┊/.exec(late)?.[1]?.replaceAll(' ', '') ?? '');
    const marked = marks.reduce((sum, mark) => sum + (Number(mark) || 1), 0);
    expect(late).toContain(`fell silent → suspect → ${marked} probe rounds failed`);
    const { reason } = bench.state.facts.tick?.gossip.nodes.find(({ name }) => name === 'n2') ?? {};
    expect(reason).toContain(`no reply to ${marked} probe rounds`);
    expect(late.match(/n2 no reply/g)).toHaveLength(marked);
    await cluster.start('n2');
    expect(await after(3)).toMatch(/── n2 up[^]*n3 sees +x+━+/);
  });

  it('counts the verdicts of 300 nodes, whose tick is encoded in parts', async () => {
    const sees = (observer: number, member: number) =>
      member !== 299 ? 'up' : observer < 100 ? 'down' : observer < 250 ? 'suspect' : 'up';
    const { admin } = new StatusCluster({ members: 300, vnodes: 1, sees }, systemEnv().clock);
    const { activity } = fakeTick(SIX_NODES);
    const message = await preparedTick(tickToMessage({ ...(await admin.tick(0)), activity }));
    const bytes = withPreparedResponses(AdminService.watch).responseSerialize(message);
    const tick = tickFromMessage(WatchTick.decode(bytes));
    expect(tick.activity).toEqual(activity);
    expect(text(new Bench(160, 48, 'gossip').tick(tick))).toMatch(
      /49 up[^]*150 suspect[^]*100 down[^]*x{10}\?{80}/,
    );
  });
});
