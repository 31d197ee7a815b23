import { describe, expect, it } from 'vitest';
import type { HintReport } from '../../../../src/core/views/hint-views.js';
import { heldByTarget, hintAlerts, hintText } from '../../../../src/node/alerts/hint-alerts.js';

const N3 = { nodeId: 'id3', name: 'n3' };

function holder(
  name: string,
  hints: Partial<HintReport> | undefined,
  repairMarkedSlots = 0,
): Parameters<typeof hintAlerts>[0][number] {
  const defaults: HintReport = {
    target: N3.nodeId,
    count: 10,
    bytes: 100,
    oldestAgeMs: 60_000,
    windowLeftMs: 7_200_000,
    bytesPerSecond: 0,
    state: 'waiting',
  };
  return { name, hints: hints === undefined ? [] : [{ ...defaults, ...hints }], repairMarkedSlots };
}

describe('hint alerts', () => {
  it('are not raised while hints wait for a down node', () => {
    expect(hintAlerts([holder('n1', {}), holder('n2', undefined)], [N3])).toEqual([]);
  });

  it('report paused hints, the nodes that store them and when they expire', () => {
    const paused = [
      holder('n1', { state: 'paused', windowLeftMs: 3_600_000 }),
      holder('n2', { state: 'paused' }),
    ];
    expect(hintAlerts(paused, [N3])).toEqual([
      {
        severity: 'warn',
        code: 'KV_HINTS_PAUSED',
        node: 'n3',
        message: '20 hints for it are paused on n1 n2 and expire in 1h',
        hints: ['kv hints resume n3'],
      },
    ]);
  });

  it('report slots that need repair', () => {
    const [marked, ...rest] = hintAlerts([holder('n1', undefined, 12)], [N3]);
    expect(marked).toMatchObject({ code: 'KV_REPAIR_MARKED', node: 'n1' });
    expect(marked?.message).toContain('has 12 repair marks');
    expect(rest).toEqual([]);
  });
});

describe('the alert for a down node', () => {
  it('reports which nodes store its hints, and for how long', () => {
    const held = heldByTarget([holder('n1', { windowLeftMs: 3_600_000 }), holder('n2', {})]);
    const text = hintText(held.get('id3') ?? []);
    expect(text).toContain('stored as hints on n1 n2 for another 1h');
    expect(hintText([])).toBe('');
  });
});
