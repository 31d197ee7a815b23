import { describe, expect, it } from 'vitest';
import { parseSetting } from '../../../../src/server/settings/setting-values.js';

describe('a setting with limits', () => {
  it.each([
    ['cache-size', '32GiB', '33GiB', /at most 32/],
    ['scrub-interval', '30d', '0', /use a duration from 1m to 365d/],
    ['scrub-interval', '1m', '366d', /use a duration from/],
    ['warm-up', '0', '20', /use 0, or a duration such as 20s, up to 5m/],
    ['warm-up', '5m', '301s', /use 0, or a duration/],
    ['gossip-interval', '1s', '1ms', /use a duration from/],
    ['gossip-interval', '500ms', '1h', /use a duration from/],
  ] as const)('accepts %s %s and refuses %s', (...[name, inside, outside, advice]) => {
    expect(parseSetting(name, inside)).toBeTypeOf('number');
    expect(JSON.stringify(parseSetting(name, outside))).toMatch(advice);
  });
});

describe('the setting trust', () => {
  it('takes only what a node can trust', () => {
    expect(parseSetting('trust', 'Clock, copy')).toEqual(['clock', 'copy']);
    expect(parseSetting('trust', 'clock,disk')).toHaveProperty('wanted');
  });
});
