import { describe, expect, it } from 'vitest';
import { PrometheusMetrics } from '../../../../../src/node/io/metrics/prometheus-metrics.js';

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
