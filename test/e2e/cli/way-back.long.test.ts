import { afterAll, expect, it, onTestFinished } from 'vitest';
import { FINISHED_FORMAT } from '../../../src/core/features.js';
import { earlierBuild, LAST_RELEASE, RELEASES } from '../../support/processes/earlier-build.js';
import { startNode, startOtherBuild } from '../../support/processes/real-node.js';
import { TerminalSession } from '../../support/processes/terminal-session.js';
import { WarmStage } from '../../support/processes/warm-stage.js';

const stage = new WarmStage();
afterAll(() => stage.clear());

it('a command says that it ends the way back before it does, and only then', async () => {
  const launcher = await earlierBuild(RELEASES[LAST_RELEASE]);
  await (await startOtherBuild(stage, 'n1', { launcher, flags: ['--init'] })).process.stop();
  const n1 = await startNode(stage, 'n1');
  await startNode(stage, 'n2', ['--join', n1.ready.listen]);
  const kv = (line: string) => stage.json([...line.split(' '), '-e', n1.ready.listen]);
  const downgrade = (release: string, possible: string) => ({
    downgrades: expect.arrayContaining([expect.objectContaining({ release, possible })]) as unknown,
  });
  expect(await kv('namespace create plain --mode serial')).toMatchObject({
    code: 0,
    stderr: expect.not.stringContaining('cannot downgrade') as unknown,
  });

  for (const line of [`export -n plain -o ${stage.dir}/plain.jsonl`, 'get a b -n plain'])
    expect((await kv(line)).document).toMatchObject({ warnings: [{ code: 'KV_NO_SNAPSHOT' }] });

  const terminal = new TerminalSession(
    `node bin/run.js cluster upgrade --finish -e ${n1.ready.listen}`,
  );
  onTestFinished(() => terminal.end());
  await terminal.see('Ctrl-C');
  terminal.type('\x03');
  await terminal.see('that change was not made');
  expect((await kv('cluster upgrade')).document.result).toMatchObject(
    downgrade(LAST_RELEASE, 'yes'),
  );

  const unfinished = await stage.command(['cluster', 'upgrade', '-e', n1.ready.listen]);
  expect(unfinished.stdout).toContain('kv cluster upgrade --finish');
  const finished = { result: { formatInUse: FINISHED_FORMAT, ...downgrade(LAST_RELEASE, 'no') } };
  for (const warnings of [[{ code: 'KV_NO_WAY_BACK' }], []])
    expect((await kv('cluster upgrade --finish')).document).toMatchObject({
      warnings,
      ...finished,
    });
  await n1.process.line(/KV_NO_WAY_BACK/);

  expect((await kv('namespace alter default --tombstone-grace 4h')).document).toMatchObject({
    result: { namespace: { graceMs: 4 * 3_600_000 } },
    warnings: [{ code: 'KV_SETTING_DELETES' }],
  });
  const reset = await kv('namespace alter default --tombstone-grace default');
  expect(reset.document).toMatchObject({ warnings: [] });
  expect(reset.document).not.toHaveProperty('result.namespace.graceMs');

  const off = await kv('cluster settings --early-purge off');
  expect(off.document).toMatchObject({ warnings: [] });
  const overruled = await kv('namespace create locks --tombstone-grace 4h');
  expect(overruled.document).toMatchObject({ warnings: [{ code: 'KV_GRACE_OVERRULED' }] });
});
