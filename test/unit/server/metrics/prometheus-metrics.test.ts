import { describe, expect, it } from 'vitest';
import { PrometheusMetrics } from '../../../../src/server/metrics/prometheus-metrics.js';

describe('a counter backed by a callback', () => {
  it('is exported as a counter with its value at scrape time', async () => {
    const metrics = new PrometheusMetrics();
    let bytes = 5;
    metrics.counterFrom({ name: 'kv_moved_total', help: 'Moved.' }, () => bytes);
    const messages = async (): Promise<readonly string[]> =>
      (await metrics.registry.metrics()).split('\n').filter((line) => !line.startsWith('# HELP'));

    expect(await messages()).toEqual(['# TYPE kv_moved_total counter', 'kv_moved_total 5', '']);
    bytes = 7;
    expect(await messages()).toContain('kv_moved_total 7');
  });
});

describe('gauges with a changing label set', () => {
  it('are exported only for the labels present at scrape time', async () => {
    const metrics = new PrometheusMetrics();
    let phis = new Map([
      ['n1', 0.5],
      ['n2', 1],
    ]);
    metrics.gaugesFrom({ name: 'kv_phi', help: 'Silence.', label: 'node' }, () => phis);
    const messages = async (): Promise<readonly string[]> =>
      (await metrics.registry.metrics()).split('\n').filter((line) => line.startsWith('kv_phi'));

    expect(await messages()).toEqual(['kv_phi{node="n1"} 0.5', 'kv_phi{node="n2"} 1']);
    phis = new Map([['n2', 2]]);
    expect(await messages()).toEqual(['kv_phi{node="n2"} 2']);
  });
});

it('a counter exports the total of each series at every scrape, including unused ones', async () => {
  const metrics = new PrometheusMetrics();
  const series = (kind: string) =>
    metrics.counter({ name: 'kv_ops_total', help: 'Ops.', labels: { kind } });
  series('get').inc();
  series('put');
  await metrics.registry.metrics();
  series('get').inc(2);

  expect(await metrics.registry.metrics()).toContain(
    'kv_ops_total{kind="get"} 3\nkv_ops_total{kind="put"} 0',
  );
});

it('a metric from `seriesFrom` has exactly the series of each scrape, or none', async () => {
  const metrics = new PrometheusMetrics();
  let values: number[] = [];
  const spec = { name: 'kv_ops_total', help: 'Ops.', labelNames: ['a', 'b'] };
  metrics.seriesFrom(spec, () => values.map((value) => ({ labels: ['x', `y${value}`], value })));
  metrics.seriesFrom({ name: 'kv_health', help: 'Health.', labelNames: [] }, () =>
    values.map((value) => ({ labels: [], value })),
  );
  const lines = async (): Promise<unknown> =>
    (await metrics.registry.metrics()).match(/^(?:kv_|# TYPE).*/gm);
  const types = ['# TYPE kv_ops_total counter', '# TYPE kv_health gauge'];

  expect(await lines()).toEqual(types);
  for (const value of [2, 0]) {
    values = [value];
    const counter = `kv_ops_total{a="x",b="y${value}"} ${value}`;
    expect(await lines()).toEqual([types[0], counter, types[1], `kv_health ${value}`]);
  }
});
