import {
  isExpiry,
  CERTIFICATE_FAULTS,
  expirySeverity,
} from '../../core/security/certificate-times.js';
import {
  authorityUses,
  certificateFaults,
  mergeRouters,
  openNotice,
  someOf,
  type AuthorityUse,
  type NamedSecurity,
} from '../../core/security/security-summary.js';
import type { RouterCertificate } from '../../core/security/security-views.js';
import type { NodeView } from '../../core/views/node-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { shellQuote } from '../../stdx/shell-words.js';

const hints = ['kv security status'];

/** Alerts on open ports, and on certificates that expire soon or cannot be used. */
export function securityAlerts(
  cluster: string,
  reports: readonly NamedSecurity[],
  atMs: number,
): AlertView[] {
  const alerts = [
    ...reports.flatMap((report) => nodeAlerts(report, atMs)),
    ...authorityUses(reports).flatMap((use) => authorityAlerts(use, reports, atMs)),
    ...mergeRouters(reports.flatMap(({ routers }) => routers)).flatMap((one) =>
      routerAlerts(one, atMs),
    ),
  ];
  const open = openNotice(cluster, reports);
  return open === undefined ? alerts : [...alerts, open];
}

function nodeAlerts({ name, certificate, loadError }: NamedSecurity, atMs: number): AlertView[] {
  const alerts: AlertView[] = [];
  if (loadError !== '') {
    const what =
      certificate === undefined ? 'has no certificate' : 'keeps its previous certificate';
    const message = `${what}: ${loadError}`;
    alerts.push({ severity: 'warn', code: 'KV_CERT_NOT_LOADED', node: name, message, hints });
  }
  const severity = certificate && expirySeverity(certificate, 'certificate', atMs);
  if (certificate !== undefined && severity !== undefined) {
    const message = `has a certificate that ${expiryText(certificate.expiresAtMs - atMs)}: renew it`;
    alerts.push(expiring(name, message, severity));
  }
  return alerts;
}

/** Alerts on node certificates that are revoked or not yet valid. Expiry has its own alert. */
export function invalidCertificateAlerts(nodes: readonly NodeView[]): AlertView[] {
  const texts: Readonly<Record<string, string>> = CERTIFICATE_FAULTS;
  return [...certificateFaults(nodes)]
    .filter(([, fault]) => !isExpiry(fault))
    .map(([node, fault]) => ({
      severity: 'bad',
      code: 'KV_CERT_INVALID',
      node,
      message: `has a certificate that ${texts[fault] ?? `is not valid: ${fault}`}`,
      hints: fault === 'revoked' ? [`kv cert node ${node}`] : hints,
    }));
}

function routerAlerts({ name, ...validity }: RouterCertificate, atMs: number): AlertView[] {
  const severity = expirySeverity(validity, 'certificate', atMs);
  if (severity === undefined) return [];
  const message = `the certificate of router ${name} ${expiryText(validity.expiresAtMs - atMs)}: renew it`;
  return [
    { ...expiring(undefined, message, severity), hints: [`kv cert router ${shellQuote(name)}`] },
  ];
}

function authorityAlerts(
  { name, nodes, trustedBy, connections, keyId, ...validity }: AuthorityUse,
  reports: readonly NamedSecurity[],
  atMs: number,
): AlertView[] {
  const alerts: AlertView[] = [];
  const severity = expirySeverity(validity, 'authority', atMs);
  if (severity !== undefined) {
    const isUsed = nodes.length + connections > 0;
    const next = isUsed ? 'rotate it' : 'nothing connected uses it, so remove it from ca.crt';
    const message = `the authority ${name} ${expiryText(validity.expiresAtMs - atMs)}: ${next}`;
    alerts.push(expiring(undefined, message, isUsed ? severity : 'warn'));
  }
  const trusting = new Set(trustedBy);
  const lacking = reports
    .filter((report) => report.certificate !== undefined && !trusting.has(report.name))
    .filter(
      ({ authorities }) => keyId === undefined || authorities.every((one) => one.keyId !== keyId),
    )
    .map((report) => report.name);
  if (nodes.length > 0 && lacking.length > 0) {
    const message = `new TLS connections to ${someOf(nodes)} fail: add the authority ${name} to ca.crt on ${someOf(lacking)}`;
    alerts.push({ severity: 'bad', code: 'KV_CERT_UNTRUSTED', node: undefined, message, hints });
  }
  return alerts;
}

function expiring(
  node: string | undefined,
  message: string,
  severity: AlertView['severity'],
): AlertView {
  const hint = node === undefined ? 'kv help cert rotate' : `kv cert node ${node}`;
  return { severity, code: 'KV_CERT_EXPIRING', node, message, hints: [hint] };
}

function expiryText(leftMs: number): string {
  return leftMs > 0
    ? `expires in ${formatDuration(leftMs)}`
    : `expired ${formatDuration(-leftMs)} ago`;
}
