import { describe, expect, it } from 'vitest';
import { isAlertCode } from '../../../src/core/alert-codes.js';
import { isErrorCode } from '../../../src/core/errors.js';
import { DASHBOARD, PANEL_QUERIES } from '../../support/docs/grafana-dashboard.js';
import { anchorsOf, proseOf, textOf } from '../../support/docs/pages.js';

const text = textOf('deploy/prometheus/kv-rules.yml');
const rules = text
  .split('- alert: ')
  .slice(1)
  .map((rule) => ({ name: rule.split('\n')[0], link: /runbook_url: (.*)/.exec(rule)?.[1] }));

describe('the alert rules', () => {
  it('each link to a heading of the incidents page', () => {
    const page = 'docs/reference/incidents.md';
    const links = anchorsOf(proseOf(page)).map((anchor) => `${page}#${anchor}`);
    expect(rules).not.toEqual([]);
    expect(rules.filter(({ link = '' }) => !links.includes(link))).toEqual([]);
  });

  it('name only codes that exist', () => {
    const codes = text.match(/KV_\w+/g) ?? [];
    expect(codes.filter((code) => !isAlertCode(code) && !isErrorCode(code))).toEqual([]);
  });

  it('each fire in a unit test of promtool', () => {
    const tests = textOf('deploy/prometheus/kv-rules.test.yml');
    expect(rules.filter(({ name = '' }) => !tests.includes(`alertname="${name}"`))).toEqual([]);
  });
});

describe('the Grafana dashboard', () => {
  const panels = DASHBOARD.panels.filter(({ type }) => type !== 'row');

  it('takes its data source from a variable, and gives every panel a unit', () => {
    expect(new Set(panels.map((one) => one.datasource?.uid))).toEqual(new Set(['${datasource}']));
    expect(panels.filter((one) => one.fieldConfig?.defaults.unit === undefined)).toEqual([]);
    expect(new Set(DASHBOARD.panels.map(({ id }) => id)).size).toBe(DASHBOARD.panels.length);
  });

  it('limits every query to the chosen cluster, and needs no recording rule', () => {
    const isPortable = (expr: string): boolean => /"\$cluster"/.test(expr) && !/:kv_/.test(expr);
    expect(PANEL_QUERIES.filter(({ expr }) => !isPortable(expr))).toEqual([]);
  });
});
