import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { Stage } from '../support/processes/stage.js';
import { ROOT } from '../support/processes/staged-process.js';
import { tool } from './tools.js';

const stage = new Stage();

afterAll(() => stage.clear());

async function promtool(...args: string[]): Promise<void> {
  const run = stage.run([tool('promtool'), ...args]);
  expect((await run.ended).code, run.stdout + run.stderr).toBe(0);
}

describe('the Prometheus files', () => {
  it('are valid', async () => {
    await promtool('check', 'config', 'deploy/prometheus/prometheus.yml');
  });

  it('pass the unit tests of the rules', async () => {
    await promtool('test', 'rules', 'deploy/prometheus/kv-rules.test.yml');
  });

  it('raise one alert for each fault that 300 nodes report', async () => {
    const series = Array.from({ length: 300 }, (_, at) => {
      const of = (name: string, labels = ''): string => `${name}{instance="n${at}", ${labels}}`;
      return [
        of('kv_node_info', `cluster="c", dc="dc${at % 3}"`),
        of('kv_cluster_ranges_without_quorum'),
        of('kv_alerts', 'code="KV_NO_VOTER_MAJORITY", scope="cluster"'),
        of('kv_alerts', 'code="KV_NODE_DOWN", scope="node", subject="a"'),
        of('kv_alerts', 'code="KV_NODE_DOWN", scope="host", subject="b"'),
        of('kv_alerts', `code="KV_DISK_LOW", scope="node", subject="n${at}"`),
      ];
    }).flat();
    const test = {
      interval: '1m',
      input_series: series.map((one) => ({ series: one, values: '1x6' })),
      promql_expr_test: [
        {
          expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
          eval_time: '6m',
          exp_samples: ['KvRangesWithoutQuorum', 'KvNodeDown', 'KvDiskFilling'].map((name) => ({
            labels: `{alertname="${name}"}`,
            value: 1,
          })),
        },
      ],
    };
    const file = join(stage.dir, 'large.test.yml');
    const rules = join(ROOT, 'deploy/prometheus/kv-rules.yml');
    writeFileSync(file, JSON.stringify({ rule_files: [rules], tests: [test] }));
    await promtool('test', 'rules', file);
  });
});
