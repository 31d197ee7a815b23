import {
  authorityUses,
  mergeRouters,
  openNotice,
  someOf,
  type AuthorityUse,
  type NamedSecurity,
} from '../../core/security/security-summary.js';
import type { RouterCertificate } from '../../core/security/security-views.js';
import type { AlertView } from '../../core/views/status-views.js';
import { formatDuration } from '../../stdx/duration.js';
import { shellQuote } from '../../stdx/shell-words.js';

const DAY_MS = 86_400_000;
const CERTIFICATE_NOTICE_MS = 30 * DAY_MS;
/** Replacing an authority involves every client, so it needs more notice. */
const AUTHORITY_NOTICE_MS = 180 * DAY_MS;
const URGENT_MS = 7 * DAY_MS;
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
  const leftMs = (certificate?.expiresAtMs ?? Infinity) - atMs;
  if (leftMs <= CERTIFICATE_NOTICE_MS) {
    const message = `has a certificate that ${expiryText(leftMs)}: renew it`;
    alerts.push(expiring(name, message, leftMs));
  }
  return alerts;
}

function routerAlerts({ name, expiresAtMs }: RouterCertificate, atMs: number): AlertView[] {
  const leftMs = expiresAtMs - atMs;
  if (leftMs > CERTIFICATE_NOTICE_MS) return [];
  const message = `the certificate of router ${name} ${expiryText(leftMs)}: renew it`;
  return [
    { ...expiring(undefined, message, leftMs), hints: [`kv cert router ${shellQuote(name)}`] },
  ];
}

function authorityAlerts(
  { name, expiresAtMs, nodes, trustedBy }: AuthorityUse,
  reports: readonly NamedSecurity[],
  atMs: number,
): AlertView[] {
  const alerts: AlertView[] = [];
  const leftMs = expiresAtMs - atMs;
  if (leftMs <= AUTHORITY_NOTICE_MS) {
    const message = `the authority ${name} ${expiryText(leftMs)}: rotate it`;
    alerts.push(expiring(undefined, message, leftMs));
  }
  const trusting = new Set(trustedBy);
  const lacking = reports
    .filter((report) => report.certificate !== undefined && !trusting.has(report.name))
    .map((report) => report.name);
  if (nodes.length > 0 && lacking.length > 0) {
    const message = `new TLS connections to ${someOf(nodes)} fail: add the authority ${name} to ca.crt on ${someOf(lacking)}`;
    alerts.push({ severity: 'bad', code: 'KV_CERT_UNTRUSTED', node: undefined, message, hints });
  }
  return alerts;
}

function expiring(node: string | undefined, message: string, leftMs: number): AlertView {
  const severity = leftMs <= URGENT_MS ? 'bad' : 'warn';
  const hint = node === undefined ? 'kv help cert rotate' : `kv cert node ${node}`;
  return { severity, code: 'KV_CERT_EXPIRING', node, message, hints: [hint] };
}

function expiryText(leftMs: number): string {
  return leftMs > 0
    ? `expires in ${formatDuration(leftMs)}`
    : `expired ${formatDuration(-leftMs)} ago`;
}
