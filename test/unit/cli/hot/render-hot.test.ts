import { describe, expect, it } from 'vitest';
import { hotFacts, renderHot, type ShownHot } from '../../../../src/cli/hot/render-hot.js';
import { PLAIN_OPTIONS } from '../../../support/cli/plain-options.js';
import { HOT_VIEW } from '../../../support/views/traffic-views.js';

const SHOWN: ShownHot = { view: HOT_VIEW, query: {}, encoding: 'utf8' };

describe('kv hot', () => {
  it('shows keys, hidden keys, tags and control characters', () => {
    expect(`\n${renderHot(SHOWN, PLAIN_OPTIONS)}`).toMatchInlineSnapshot(`
      "
      KEY         NAMESPACE  READS/S  WRITES/S  SHARE  REPLICAS  LIMITED/S
      post:9      feed         49.8k        12   8.3%  n4 n1 n2          0
      (hidden)    orders          40      3100  0.50%  n4 n1 n2        600
      {cart}*     feed           900        12  0.15%  n4 n1 n2          0
      0x1b5b324a  feed            50        12  0.01%  n4 n1 n2          0
      {TAG}* stands for all keys with that hash tag
      to see a hidden key, you need the reader role for its namespace
      "
    `);
  });

  it('shows the load if large values make a key hot', () => {
    const keys = [{ ...HOT_VIEW.keys[0]!, readsPerSecond: 60, loadPerSecond: 780 }];
    const text = renderHot({ ...SHOWN, view: { ...HOT_VIEW, keys } }, PLAIN_OPTIONS);
    expect(text).toMatch(/LOAD\/S\n.* 780\n.*16 KiB/);
  });

  it('says what it looked for if it found nothing', () => {
    const empty = { ...SHOWN, view: { ...HOT_VIEW, keys: [] } };
    expect(renderHot(empty, PLAIN_OPTIONS)).toBe(
      'no hot keys in the last 10s\ntry: kv hot --since 1h\n',
    );
    expect(
      renderHot({ ...empty, query: { sinceMs: 900_000, namespace: 'feed' } }, PLAIN_OPTIONS),
    ).toBe('no hot keys in namespace feed in the last 15m\n');
    expect(renderHot(empty, { ...PLAIN_OPTIONS, header: false })).toBe('');
  });

  it('marks hidden keys in JSON, and names the nodes that it does not include', () => {
    expect(hotFacts(SHOWN)).toMatchObject({
      result: {
        keys: [
          { key: 'post:9', encoding: 'utf8', hidden: false, hot: true },
          { key: null, hidden: true, limitedPerSecond: 600 },
          { key: 'cart', isTag: true },
          { hot: false },
        ],
      },
      warnings: [{ code: 'KV_UNREACHABLE' }, { code: 'KV_UNREACHABLE' }],
      partial: [{ node: 'n3' }, { node: 'n5' }],
    });
  });
});
