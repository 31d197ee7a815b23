import { Histogram, Registry } from 'prom-client';
import { expect, it } from 'vitest';
import { PrometheusMetrics } from '../../../../src/server/metrics/prometheus-metrics.js';

const VALUES = [0, 0.5, 0.6, 2, 7];

it.each<{ labels: Record<string, string>; values: number[] }>([
  { labels: {}, values: [] },
  { labels: {}, values: VALUES },
  { labels: { kind: 'get' }, values: [] },
  { labels: { kind: 'a"b' }, values: VALUES },
])('a histogram is exported as the library would export it: %j', async ({ labels, values }) => {
  const [spec, buckets] = [{ name: 'kv_seconds', help: 'Time.' }, [0.5, 1, 2]];
  const [metrics, registry] = [new PrometheusMetrics(), new Registry()];
  const labelNames = Object.keys(labels);
  const oracle = new Histogram({ buckets, labelNames, registers: [registry], ...spec });
  for (const series of [metrics.histogram({ labels, ...spec }, buckets), oracle.labels(labels)])
    for (const value of values) series.observe(value);

  expect(await metrics.registry.metrics()).toBe(await registry.metrics());
});
