import { describe, expect, it } from 'vitest';
import { EventLines } from '../../src/cli/cluster/render-events.js';
import { errorText } from '../../src/cli/errors/error-text.js';
import { showKey } from '../../src/cli/output/show-key.js';
import { renderTable } from '../../src/cli/output/table.js';
import { auditLine } from '../../src/cli/security/render-audit.js';
import { KvError } from '../../src/core/errors.js';
import { formatLine, parseLine } from '../../src/server/audit/audit-line.js';
import { PrometheusMetrics } from '../../src/server/metrics/prometheus-metrics.js';
import { PinoLogger } from '../../src/server/process/pino-logger.js';
import { pretty } from '../../src/server/process/process-log.js';
import { utf8Encode } from '../../src/stdx/bytes.js';
import { ACTIVE_TEXT as TEXT, TOOK_EFFECT } from '../support/active-text.js';
import { PLAIN_OPTIONS } from '../support/cli/plain-options.js';

const PIPE = { ...PLAIN_OPTIONS, bounded: false };

function logged(format: 'json' | 'pretty'): string {
  let output = '';
  const lines = { write: (line: string): void => void (output += line) };
  const log = PinoLogger.create(format === 'json' ? lines : pretty(lines, false), 'info', 'n1');
  log.child('events').warn(TEXT, { reason: TEXT, error: new Error(TEXT) });
  return output;
}

describe("users' text stays text", () => {
  it('in the node log, where JSON keeps its value', () => {
    expect(logged('pretty')).toContain('forged');
    expect(logged('pretty')).not.toMatch(TOOK_EFFECT);
    expect(logged('json')).not.toMatch(TOOK_EFFECT);
    expect(JSON.parse(logged('json'))).toMatchObject({ msg: TEXT, reason: TEXT });
  });

  it('in audit records, on disk and printed', () => {
    const fact = {
      user: TEXT,
      address: TEXT,
      action: TEXT,
      target: TEXT,
      key: `text:${TEXT}`,
      outcome: 'ok',
    };
    const line = formatLine({ atMs: 0, epoch: 1, fact }, 'n1');
    expect(line).not.toMatch(TOOK_EFFECT);
    expect(parseLine(line)).toMatchObject(fact);
    const shown = auditLine({ time: new Date(0).toISOString(), node: 'n1', epoch: 1, ...fact });
    expect(shown.message).not.toMatch(TOOK_EFFECT);
  });

  it('in events, tables, keys and errors', () => {
    const event = { atMs: 0, node: 'n1', kind: 'node', severity: 'info', message: TEXT } as const;
    const lines = [
      ...new EventLines(PIPE).lines([event]),
      ...renderTable([{ title: 'T', cell: String }], [TEXT], { ...PIPE, header: false }),
      showKey(utf8Encode(TEXT)),
    ];
    expect(lines).toHaveLength(3);
    expect(lines.join('\n')).not.toMatch(TOOK_EFFECT);
    const error = new KvError('KV_USAGE', TEXT);
    expect(errorText(error, { ...PIPE, writes: false, debug: true })).not.toMatch(TOOK_EFFECT);
  });

  it('in a Prometheus label, where it can neither end the label nor add a sample', async () => {
    const metrics = new PrometheusMetrics();
    metrics.counter({ name: 'kv_a_total', help: 'A.', labels: { name: TEXT } });
    metrics.gaugesFrom({ name: 'kv_b', help: 'B.', label: 'name' }, () => new Map([[TEXT, 0]]));
    const samples = (await metrics.registry.metrics())
      .split('\n')
      .filter((line) => /^[^#]/.test(line));
    expect(samples).toHaveLength(2);
    for (const sample of samples) expect(sample).toMatch(/^\w+\{name="([^"\\]|\\["\\n])*"\} 0$/);
  });
});
