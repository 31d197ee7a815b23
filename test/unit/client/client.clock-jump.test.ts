import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { DEFAULT_SETTINGS } from '../../../src/core/settings.js';
import { compareVersions } from '../../../src/core/version/version.js';
import { SimProcess } from '../../../src/sim/sim-process.js';
import { utf8Encode } from '../../../src/stdx/bytes.js';
import { acknowledged, ScriptedNodes, versionOf } from './scripted-nodes.js';

const HOUR_MS = 3_600_000;

function withRightClocks(): ScriptedNodes {
  const nodes: ScriptedNodes = new ScriptedNodes((received) =>
    versionOf(received.request).ms - clock.wallMs() > DEFAULT_SETTINGS.clockSkewMaxMs
      ? new KvError('KV_CLOCK_SKEW', 'ahead')
      : acknowledged(received),
  );
  const clock = new SimProcess('n1', nodes.scheduler);
  return nodes;
}

function putAfterJump(nodes: ScriptedNodes, byMs: number) {
  nodes.process.jumpClock(byMs);
  return nodes.end(nodes.client.put(utf8Encode('k'), utf8Encode('v')));
}

describe("a client's versions", () => {
  it('are accepted again as soon as a clock that was ahead is corrected', async () => {
    const nodes = withRightClocks();
    expect(await putAfterJump(nodes, HOUR_MS)).toMatchObject({ code: 'KV_CLOCK_SKEW' });
    expect(await putAfterJump(nodes, -HOUR_MS)).toMatchObject({ kind: 'written' });
  });

  it('do not repeat when the clock returns to a time that they have used', async () => {
    const nodes = withRightClocks();
    await putAfterJump(nodes, HOUR_MS);
    await putAfterJump(nodes, -HOUR_MS);
    const [refused, accepted] = [nodes.stamps()[0], nodes.stamps().at(-1)];
    expect(accepted?.writerLo).not.toBe(refused?.writerLo);
  });

  it('stay above its acknowledged writes, however the clock moves', async () => {
    const nodes = withRightClocks();
    await putAfterJump(nodes, 5_000);
    await putAfterJump(nodes, HOUR_MS);
    await putAfterJump(nodes, -2 * HOUR_MS);
    const stamps = nodes.stamps();
    expect(compareVersions(stamps[stamps.length - 1]!, stamps[0]!)).toBeGreaterThan(0);
  });
});
