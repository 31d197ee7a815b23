import { describe, expect, it, vi } from 'vitest';
import { RingCopy } from '../../../src/client/cluster/ring-copy.js';
import { KvError } from '../../../src/core/errors.js';
import type * as WriteBackModule from '../../../src/node/coordinator/write-back-plan.js';
import type * as RequirementModule from '../../../src/node/routing/requirement.js';
import { expectCaught, inMethod, named } from '../../support/sim/find-violation.js';
import { twoDcs } from './two-dcs.js';

type Mistake =
  | 'a local quorum counts remote replicas'
  | 'a local quorum waits for the link'
  | 'each-quorum skips the remote data centre'
  | 'a local read writes nothing back';

const planted = vi.hoisted((): { mistake: Mistake | undefined } => ({ mistake: undefined }));

vi.mock('../../../src/node/routing/requirement.js', async (importOriginal) => {
  const original = await importOriginal<typeof RequirementModule>();
  const requirementOf: typeof original.requirementOf = (level, plan, query) => {
    const { mistake } = planted;
    if (mistake === 'a local quorum waits for the link' && level === 'local-quorum')
      return original.requirementOf('each-quorum', plan, query);
    const right = original.requirementOf(level, plan, query);
    if (right instanceof KvError) return right;
    if (mistake === 'each-quorum skips the remote data centre' && level === 'each-quorum')
      return { level, groups: right.groups.filter(({ dc }) => dc === query.localDc) };
    if (mistake !== 'a local quorum counts remote replicas' || level !== 'local-quorum')
      return right;
    const members = plan.replicas.map((_, index) => index);
    return { level, groups: right.groups.map((group) => ({ ...group, members })) };
  };
  return { ...original, requirementOf };
});

vi.mock('../../../src/node/coordinator/write-back-plan.js', async (importOriginal) => {
  const original = await importOriginal<typeof WriteBackModule>();
  const planReadRepair: typeof original.planReadRepair = (disagreement) => {
    const { requirement, reads } = disagreement;
    const isSkipped =
      planted.mistake === 'a local read writes nothing back' &&
      requirement.level === 'local-quorum';
    if (!isSkipped) return original.planReadRepair(disagreement);
    const holdings = reads.map((read) => (read === undefined ? 'unknown' : 'has'));
    return original.planWriteBack(requirement, holdings);
  };
  return { ...original, planReadRepair };
});

describe('the simulator detects', () => {
  it('a local quorum that counts a remote replica', async () => {
    await expectCaught({
      plant: named(planted, 'a local quorum counts remote replicas'),
      rule: 'level-not-met',
      seeds: 5,
      ...twoDcs('at 1s partition n1 | n3 | n5 for 12s'),
    });
  });

  it('an each-quorum that skips a data centre, in siblings mode', async () => {
    const { rules } = await expectCaught({
      plant: named(planted, 'each-quorum skips the remote data centre'),
      rule: 'acknowledged-write-lost',
      seeds: 5,
      mode: 'siblings',
      ...twoDcs('at 1s partition dc1 | dc2 for 12s'),
    });
    expect(rules).toContain('level-not-met');
  });

  it('a local read that skips its write-back', async () => {
    await expectCaught({
      plant: named(planted, 'a local read writes nothing back'),
      rule: 'read-went-back',
      seeds: 5,
      ...twoDcs('at 1s fill-disk n3,n5,n4,n6 for 13s'),
    });
  });

  it('a local quorum that needs the link', async () => {
    await expectCaught({
      plant: named(planted, 'a local quorum waits for the link'),
      rule: 'level-unavailable',
      seeds: 1,
      ...twoDcs('at 1s partition dc1 | dc2 for 14s'),
    });
  });

  it('a client that takes a local level to another data centre', async () => {
    await expectCaught({
      plant: inMethod(RingCopy.prototype, 'isNear', () => () => true),
      rule: 'left-data-centre',
      seeds: 1,
      ...twoDcs('at 1s crash dc2 for 12s'),
    });
  });
});
