import { expect, it, onTestFinished } from 'vitest';
import { RealCluster } from '../../support/processes/real-cluster.js';
import { FAST_GOSSIP, spawnNode } from '../../support/processes/real-node.js';
import { Stage } from '../../support/processes/stage.js';
import { TerminalSession } from '../../support/processes/terminal-session.js';

it('the dashboard runs every action and reads keys, also after its only endpoint has left', async () => {
  const stage = new Stage();
  onTestFinished(() => stage.clear());
  const cluster = await RealCluster.start(stage, 3, FAST_GOSSIP);
  const { listen } = cluster.node('n1').ready;
  await stage.command(['put', 'greeting', 'hello', '--ttl', '1h', '-e', listen]);
  spawnNode(stage, 'n4', ['--join', listen, ...FAST_GOSSIP]);
  const session = new TerminalSession(`HOME=${stage.dir} node bin/run.js dashboard -e ${listen}`);
  onTestFinished(() => session.end());
  const act = async (keys: string, plan: RegExp, result: RegExp): Promise<void> => {
    session.type(keys);
    const first = await session.see(/y confirm|to proceed|read to the end|^ failed/m);
    expect(first).toMatch(plan);
    if (first.includes('read to the end')) session.type('G');
    await session.see(/y confirm|to proceed|^ failed/m);
    // The dashboard ignores a `y` that comes too soon to be an answer.
    const typing = setInterval(() => session.type('y'), 250);
    if (keys.endsWith('D')) session.type('n1\r');
    const end = session.see(/^ (done|failed)/m).finally(() => clearInterval(typing));
    expect(await end).toMatch(result);
    session.type('q');
    await session.see('NODE  STATE');
  };

  await session.see(/1 staged[^]*4 of 4 agree/);
  await cluster.until('n1', ({ nodes }) => nodes.every(({ liveness }) => liveness === 'up'));
  await act('Gaa', /kv node join n4[^]*moves/, /Plan p-\d+ started/);
  await cluster.until('n1', ({ plan }) => plan === undefined);
  // The menu offers a decommission once the dashboard has seen the plan end.
  await session.see(/HEALTHY +r [^]*4 nodes: 4 up/);
  await act('gaD', /kv node decommission n1[^]*moves/, /Plan p-\d+ started/);
  await cluster.node('n1').process.ended;
  // The dashboard may move to any node that n1 last showed as up.
  await session.see(/@n[234][^]*3 nodes: 3 up/);
  await act('gad', /kv node drain n2/, /n2 is drained[^]*kv node safe-to-stop/);
  await session.see(/n2 +(not ready|drained)/);
  await act('au', /kv node resume n2/, /n2 is accepting clients/);
  await act('am', /kv node maintenance n2 on/, /n2 is in maintenance/);
  await session.see(/~ n2/);
  await act('am', /kv node maintenance n2 off/, /n2 is out of maintenance/);
  await session.see(/ n2 +up/);
  await act('ac', /kv compact --node n2/, /^ done/m);
  await act('ar', /kv repair --node n2[^]*\d+ ranges/, /Repair r-\w+ started/);
  session.type('6');
  await session.see(/compact-n2 +done/);
  session.type('0');
  await session.see(/greeting +5 B .* 5\dm[^]*(present[^]*){3}hello/);
  session.type('q');
  await session.see('exit=0');
}, 240_000);
