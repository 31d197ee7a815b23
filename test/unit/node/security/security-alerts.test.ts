import { describe, expect, it } from 'vitest';
import { renderStatus } from '../../../../src/cli/cluster/render-status.js';
import { renderSecurity } from '../../../../src/cli/security/render-security.js';
import type { NamedSecurity } from '../../../../src/core/security/security-summary.js';
import type { StatusView } from '../../../../src/core/views/status-views.js';
import { missingTrust } from '../../../../src/node/security/sampled-checks.js';
import { securityAlerts } from '../../../../src/node/security/security-alerts.js';
import { makeTheme } from '../../../../src/tui/terminal/theme.js';
import { PLAIN_OPTIONS } from '../../../support/cli/plain-options.js';
import { fakeTick } from '../../../support/tui/fake-cluster.js';
import { Bench } from '../../tui/states.js';
import { frame, plain } from '../../tui/themes.js';

const DAY_MS = 86_400_000;
const tick = fakeTick({ nodes: 3, second: 0 });
const OPEN: NamedSecurity = {
  ...{ name: 'n1', stage: 'off', directory: '/tls', loadError: '', authorities: [] },
  ...{
    exposed: ['0.0.0.0:7400'],
    plainPeers: [],
    revokedPeers: [],
    routers: [],
    clientConnections: 2,
    anonymousConnections: 2,
  },
  anonymousClients: [{ host: '192.0.2.7', tls: false, connections: 2 }],
};

function secured(certificateDays: number, authorityDays: number): NamedSecurity {
  return {
    ...OPEN,
    stage: 'required',
    certificate: { authority: 'A', expiresAtMs: certificateDays * DAY_MS },
    authorities: [
      { name: 'old', fingerprint: 'A', expiresAtMs: authorityDays * DAY_MS, connections: 4 },
    ],
  };
}

function statusWith({ name, ...security }: NamedSecurity): StatusView {
  const nodes = tick.status.nodes.map((node) => ({
    ...node,
    report: node.report && { ...node.report, security },
  }));
  return { ...tick.status, nodes, alerts: securityAlerts('prod', [{ name, ...security }], 0) };
}

it.each([
  ['K', 0],
  ['other', 2],
  [undefined, 2],
])('a renewed authority is the same one only with the same key: %s', (keyId, problems) => {
  const reports = ['K', keyId].map((id, at) => {
    const { certificate, authorities, ...rest } = secured(300, 3000);
    const name = `n${at}`;
    const own = { ...authorities[0]!, fingerprint: name, keyId: id };
    return {
      ...rest,
      name,
      node: name,
      certificate: certificate && { ...certificate, authority: name },
      authorities: [own],
    };
  });
  expect(securityAlerts('prod', reports, 0)).toHaveLength(problems);
  expect(missingTrust(reports)).toHaveLength(problems);
});

describe('expiry alerts', () => {
  it.each([
    [0, ''],
    [17, ''],
    [19, 'warn,warn,warn'],
    [22, 'bad,bad,bad'],
  ])('follow a lifetime of one day: after %i hours', (hours, expected) => {
    const day = { validFromMs: 0, expiresAtMs: DAY_MS, authority: 'A', name: 'a' };
    const report = {
      ...secured(1, 1),
      certificate: day,
      authorities: [{ fingerprint: 'A', connections: 0, ...day }],
      routers: [{ workers: 1, ...day }],
    };
    const alerts = securityAlerts('prod', [report], (hours * DAY_MS) / 24);
    expect(alerts.map(({ severity }) => severity).join()).toBe(expected);
  });

  it('only warn of an expired authority that nothing uses', () => {
    const report = secured(99, 999);
    const authorities = [
      ...report.authorities,
      { name: 'b', fingerprint: 'B', expiresAtMs: 0, connections: 0 },
    ];
    expect(securityAlerts('prod', [{ ...report, authorities }], 1)).toMatchObject([
      { severity: 'warn' },
    ]);
  });

  it.each([
    [31, 181, /^$/],
    [30, 181, /^warn has a certificate that expires in 30d/],
    [31, 180, /^warn the authority old expires in 180d/],
    [7, 181, /^bad .* expires in 7d/],
    [-1, 181, /^bad .* expired 1d ago/],
  ])('with %i days left for a node and %i for its authority', (node, authority, expected) => {
    const alerts = securityAlerts('prod', [secured(node, authority)], 0);

    expect(alerts.map(({ severity, message }) => `${severity} ${message}`).join()).toMatch(
      expected,
    );
  });
});

describe('an open cluster', () => {
  it('shows what is open and both commands, in the status and in a narrow dashboard', () => {
    const status = statusWith(OPEN);
    const { state } = new Bench(80, 24).tick({ ...tick, status });
    const dashboard = frame(state, makeTheme({ color: false, ascii: true })).map(plain);

    for (const text of [renderStatus(status, PLAIN_OPTIONS), dashboard.join('\n')])
      expect(text).toMatch(
        /0\.0\.0\.0:7400[^]*kv cert init --name prod[^]*kv security stage required/,
      );
    expect(renderSecurity(status, PLAIN_OPTIONS)).toContain('n2 needs a certificate in /tls');
  });

  it('raises no alert on loopback', () => {
    expect(statusWith({ ...OPEN, exposed: [] }).alerts).toEqual([]);
  });
});

it('the status counts anonymous clients and the use of each authority', () => {
  const report = secured(99, 999);
  const added = { name: 'new\x1b[2J', fingerprint: 'B', expiresAtMs: 999 * DAY_MS, connections: 0 };
  const status = statusWith({ ...report, authorities: [...report.authorities, added] });
  const text = renderStatus(status, PLAIN_OPTIONS);

  expect(text).toContain('6 anonymous connections from 192.0.2.7');
  expect(text).toContain('authority old: 3 nodes, 12 connections');
  expect(text + renderSecurity(status, PLAIN_OPTIONS)).not.toContain('\x1b');
});
