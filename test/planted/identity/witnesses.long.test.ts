import { readFileSync } from 'node:fs';
import { describe, it } from 'vitest';
import { StartLog } from '../../../src/node/identity/start-log.js';
import { MemberList } from '../../../src/node/membership/member-list.js';
import { UnknownPeers } from '../../../src/node/metadata/unknown-peers.js';
import { parseScenario } from '../../../src/sim/faults/scenario-file.js';
import type { Scenario } from '../../../src/sim/faults/scenario.js';
import { expectCaught, inMethod } from '../../support/sim/find-violation.js';

function scenario(name: string): Omit<Scenario, 'graceMs'> {
  const file = new URL(`../../scenarios/${name}.txt`, import.meta.url);
  const { graceMs: _, ...rest } = parseScenario(readFileSync(file, 'utf8'));
  return rest;
}

describe('the simulator detects it when', () => {
  it('the nodes of one host confirm their clock to each other', async () => {
    await expectCaught({
      ...scenario('host-boots-with-wrong-clock'),
      plant: inMethod(MemberList.prototype, 'witnessOf', () => (nodeId) => nodeId),
      rule: 'lone-clock-followed',
      seeds: 1,
      minutes: 0.6,
    });
  });

  it('restored nodes ignore the members that joined after their images', async () => {
    await expectCaught({
      ...scenario('restored-before-joins'),
      plant: inMethod(UnknownPeers.prototype, 'note', () => () => undefined),
      rule: 'metadata-diverged',
      seeds: 1,
      minutes: 1.2,
    });
  });

  it('a copy of a data directory passes for the original', async () => {
    await expectCaught({
      ...scenario('copy-before-original'),
      plant: inMethod(StartLog.prototype, 'isCopy', () => () => false),
      rule: 'acknowledged-write-lost',
      seeds: 2,
      minutes: 0.7,
    });
  });
});
