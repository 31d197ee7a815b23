import { describe, it, vi } from 'vitest';
import { WriteForwarder } from '../../../src/node/replica/write-forwarder.js';
import type * as ContextModule from '../../../src/node/routing/operation-context.js';
import { expectCaught, inMethod, named } from '../../support/sim/find-violation.js';
import { twoDcs } from './two-dcs.js';

type Mistake = 'an unconfirmed forward was not sent';

const planted = vi.hoisted((): { mistake: Mistake | undefined } => ({ mistake: undefined }));

vi.mock('../../../src/node/routing/operation-context.js', async (importOriginal) => {
  const original = await importOriginal<typeof ContextModule>();
  const outcomesOf: typeof original.outcomesOf = (context, attempt) => {
    const outcomes = original.outcomesOf(context, attempt);
    if (planted.mistake === undefined) return outcomes;
    const { replicas } = attempt.plan;
    const ownDc = replicas.find(({ nodeId }) => nodeId === context.router.ownId)?.dc;
    return outcomes.map((outcome, i) => {
      const { dc, nodeId } = replicas[i]!;
      const isConfirmed = outcome.kind === 'replied' && outcome.reply.kind !== 'failed';
      return dc === ownDc || isConfirmed
        ? outcome
        : { kind: 'unsent', name: context.router.nameOf(nodeId) };
    });
  };
  return { ...original, outcomesOf };
});

describe('the simulator detects', () => {
  it('a forwarder that acknowledges for the replicas behind it', async () => {
    await expectCaught({
      plant: inMethod(
        WriteForwarder.prototype,
        'forward',
        (forward) =>
          function (this: WriteForwarder, ...[target, call, done]) {
            forward.call(this, target, call, () => undefined);
            done({ kind: 'written', stamp: { ms: 0, logical: 0 } });
          },
      ),
      rule: 'level-not-met',
      seeds: 3,
      ...twoDcs('at 1s partition n2 | n4,n6 for 12s'),
    });
  });

  it('a forward without a confirmation that is reported as not applied', async () => {
    await expectCaught({
      plant: named(planted, 'an unconfirmed forward was not sent'),
      rule: 'value-never-written',
      seeds: 3,
      ...twoDcs('at 1s fill-disk dc1 for 12s'),
    });
  });
});
