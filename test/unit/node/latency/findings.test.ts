import { expect, it } from 'vitest';
import { bucketOf } from '../../../../src/core/latency/buckets.js';
import type { LatencyFigures } from '../../../../src/core/latency/latency-views.js';
import type { Member } from '../../../../src/core/metadata/cluster-metadata.js';
import { findingsOf, type Reply } from '../../../../src/node/latency/findings.js';
import { allSteps } from '../../../../src/stdx/steps.js';
import { HEALTHY_FIGURES } from '../../../support/latency/figures.js';

function repliesOf(p99Ms: number, signs: Partial<LatencyFigures>): readonly Reply[] {
  const buckets = [...Array.from({ length: bucketOf(p99Ms) }, () => 0), 330];
  const window = {
    figures: { ...HEALTHY_FIGURES, ...signs },
    ...{ readBuckets: buckets, writeBuckets: buckets, worstAgeMs: 0, worstLostMs: 0 },
  };
  return ['n1', 'n2', 'n3'].map((name) => ({
    member: { name } as Member,
    windows: [window, window],
  }));
}

/** Returns the causes for a minute in which only 10 seconds showed these signs. */
function causesAfter(signs: Partial<LatencyFigures>): readonly string[] {
  const steps = findingsOf(
    { replies: repliesOf(5, {}), worst: repliesOf(80, signs), worstAgesMs: [30_000] },
    { sinceMs: 60_000, targetMs: 10, only: undefined },
  );
  return allSteps(steps).map(({ cause }) => cause);
}

it('a past wait for a core is no incident, but goes before the lesser work beside it', () => {
  const crowded = { cpuWaitShare: 0.58 };
  const background = [{ kind: 'repair', share: 0.07 }];
  expect(causesAfter(crowded)).toEqual(['outside']);
  expect(causesAfter({ ...crowded, background })).toEqual(['cpu-shortage', 'background']);
});
