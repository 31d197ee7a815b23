import { describe, expect, it } from 'vitest';
import { heldHints } from '../../../../src/cli/hints/hint-actions.js';
import { hintsFacts } from '../../../../src/cli/output/results.js';
import type { HintReport } from '../../../../src/core/views/hint-views.js';
import type { LivenessState } from '../../../../src/core/views/node-views.js';
import type { StatusView } from '../../../../src/core/views/status-views.js';
import { exampleStatus } from '../../../support/views/example-views.js';

/**
 * The example cluster, where n1 and n2 store hints for n4, with the given liveness of n4 and hint
 * states.
 */
function viewOf(
  liveness: LivenessState,
  states: Readonly<Record<string, HintReport['state']>>,
): StatusView {
  const nodes = exampleStatus.nodes.map((node) => {
    if (node.name === 'n4') return { ...node, liveness };
    if (node.report === undefined) return node;
    const hints = node.report.hints.map((one) => ({
      ...one,
      state: states[node.name] ?? 'waiting',
    }));
    return { ...node, report: { ...node.report, hints } };
  });
  return { ...exampleStatus, nodes };
}

const HOLDERS = ['n1', 'n2', 'n3'];
const messagesOf = (view: StatusView, target = 'n4'): readonly string[] =>
  heldHints(view, target, HOLDERS).warnings.map(({ message }) => message);

describe('a replay', () => {
  it('sends pending hints to a node that is up', () => {
    const view = viewOf('up', { n1: 'waiting', n2: 'replaying' });
    expect(heldHints(view, '', HOLDERS)).toEqual({ others: new Map(), warnings: [] });
  });

  it('skips a down node, with a warning', () => {
    const view = viewOf('down', {});
    expect(messagesOf(view)).toEqual([
      expect.stringMatching(/^n4 is down: its \d+ hints will be replayed when it is back$/),
    ]);
    expect(heldHints(view, '', ['n1']).others).toEqual(new Map([['n1', 0]]));
    expect(messagesOf(view, 'n3')).toEqual([]);
  });

  it('skips paused hints and advises resuming them', () => {
    const all = viewOf('up', { n1: 'paused', n2: 'paused' });
    expect(messagesOf(all)).toEqual(['hints for n4 are paused until you resume them']);
    const some = viewOf('up', { n1: 'paused' });
    expect(messagesOf(some)).toEqual(['hints for n4 are paused on n1 until you resume them']);
    expect(heldHints(some, 'n4', HOLDERS).others).toEqual(new Map([['n1', 0]]));
  });
});

describe('a list of hints', () => {
  it('warns about unresponsive nodes, whose hints are not counted', () => {
    const { warnings, partial } = hintsFacts(exampleStatus);
    expect(warnings).toEqual([
      { code: 'KV_UNREACHABLE', message: 'n4: 10.0.0.14:8400: no response' },
    ]);
    expect(partial).toMatchObject([{ node: 'n4' }]);
  });
});
