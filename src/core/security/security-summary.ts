import { compareNames } from '../../stdx/compare-names.js';
import { namesText } from '../../stdx/wording.js';
import type { NodeView } from '../views/node-views.js';
import type { AlertView } from '../views/status-views.js';
import type {
  AnonymousClient,
  AuthorityReport,
  RouterCertificate,
  SecurityReport,
} from './security-views.js';

/** At severity `warn`, these alerts give notice while every connection still works. */
export const SECURITY_ALERTS: readonly string[] = [
  'KV_OPEN_ACCESS',
  'KV_CERT_EXPIRING',
  'KV_CERT_INVALID',
  'KV_CERT_NOT_LOADED',
  'KV_CERT_UNTRUSTED',
  'KV_USER_RECOVERED',
];

/** An authority and its use across the nodes that responded. */
export interface AuthorityUse extends AuthorityReport {
  readonly trustedBy: readonly string[];
  /** The nodes whose certificate it issued. */
  readonly nodes: readonly string[];
}

export type NamedSecurity = SecurityReport & { readonly name: string };

/** Returns the security reports of the nodes that sent one. */
export function securityReports(nodes: readonly NodeView[]): NamedSecurity[] {
  return nodes.flatMap(({ name, report }) =>
    report?.security === undefined ? [] : [{ name, ...report.security }],
  );
}

/** The causes of a failed link that are a fault of the peer's certificate. */
const LINK_FAULTS: readonly string[] = ['revoked', 'expired', 'not-yet-valid', 'authority-expired'];

/** Returns the known fault of each node's certificate by its name, even if the node is down. */
export function certificateFaults(nodes: readonly NodeView[]): ReadonlyMap<string, string> {
  const revoked = new Set(nodes.flatMap(({ report }) => report?.security?.revokedPeers ?? []));
  const faults = new Map<string, string>();
  for (const { name, report, link, viewing } of nodes) {
    const own = report?.security?.certificateFault;
    const isRevoked = viewing
      ? nodes.some((peer) => peer.link?.cause === 'own-revoked')
      : report === undefined && revoked.has(name);
    if (own !== undefined || isRevoked) faults.set(name, own ?? 'revoked');
    else if (link !== undefined && LINK_FAULTS.includes(link.cause))
      faults.set(name, link.cause.replaceAll('-', ' '));
  }
  return faults;
}

/** The security of a cluster, as far as its nodes responded. */
export interface SecuritySummary {
  /** The stage on the viewing node. */
  readonly stage: string;
  readonly authorities: readonly AuthorityUse[];
  readonly anonymousConnections: number;
  readonly anonymousClients: readonly AnonymousClient[];
  readonly routers: readonly RouterCertificate[];
}

export function securitySummary(nodes: readonly NodeView[]): SecuritySummary {
  const reports = securityReports(nodes);
  return {
    stage: nodes.find(({ viewing }) => viewing)?.report?.security?.stage ?? 'off',
    authorities: authorityUses(reports),
    anonymousConnections: reports.reduce((sum, report) => sum + report.anonymousConnections, 0),
    anonymousClients: mergeClients(reports.flatMap((report) => report.anonymousClients)),
    routers: mergeRouters(reports.flatMap((report) => report.routers)),
  };
}

export function anonymousHosts({ anonymousClients }: SecuritySummary): string {
  return someOf([...new Set(anonymousClients.map(({ host }) => host))]);
}

/** Lists the trusted authorities, the first to expire first. */
export function authorityUses(reports: readonly NamedSecurity[]): AuthorityUse[] {
  const uses = new Map<string, AuthorityReport & { trustedBy: string[]; nodes: string[] }>();
  for (const { name, authorities, certificate } of reports)
    for (const authority of authorities) {
      const { connections = 0, trustedBy = [], nodes = [] } = uses.get(authority.fingerprint) ?? {};
      trustedBy.push(name);
      if (certificate?.authority === authority.fingerprint) nodes.push(name);
      const sum = connections + authority.connections;
      uses.set(authority.fingerprint, { ...authority, connections: sum, trustedBy, nodes });
    }
  return [...uses.values()].sort((a, b) => a.expiresAtMs - b.expiresAtMs);
}

/** Adds up the connections of each host, the busiest first. */
export function mergeClients(clients: readonly AnonymousClient[]): AnonymousClient[] {
  const merged = new Map<string, AnonymousClient>();
  for (const { host, tls, connections } of clients) {
    const key = `${host} ${String(tls)}`;
    merged.set(key, { host, tls, connections: connections + (merged.get(key)?.connections ?? 0) });
  }
  return [...merged.values()].sort(
    (a, b) => b.connections - a.connections || compareNames(a.host, b.host),
  );
}

/** Adds up the workers that use each certificate, the first to expire first. */
export function mergeRouters(routers: readonly RouterCertificate[]): RouterCertificate[] {
  const merged = new Map<string, RouterCertificate>();
  for (const router of routers) {
    const key = `${router.name} ${router.authority} ${router.expiresAtMs}`;
    merged.set(key, { ...router, workers: router.workers + (merged.get(key)?.workers ?? 0) });
  }
  return [...merged.values()].sort(
    (a, b) => a.expiresAtMs - b.expiresAtMs || compareNames(a.name, b.name),
  );
}

/** Lists the first few names, and counts the rest. */
export function someOf(names: readonly string[]): string {
  return namesText(names, { max: 3, separator: ', ' });
}

/** Says what is open before stage `required`, and how to close it. Undefined if nothing is. */
export function openNotice(
  cluster: string,
  reports: readonly SecurityReport[],
): AlertView | undefined {
  const open = reports.flatMap(({ stage, exposed }) => (stage === 'required' ? [] : exposed));
  if (open.length === 0) return undefined;
  const certified = reports.filter(({ certificate }) => certificate !== undefined).length;
  const first = certified === 0 ? `kv cert init --name ${cluster}` : 'kv help cert node';
  return {
    severity: 'warn',
    code: 'KV_OPEN_ACCESS',
    node: undefined,
    message: `anyone can read and change everything at ${someOf([...new Set(open)])}`,
    hints: [...(certified === reports.length ? [] : [first]), 'kv security stage required'],
  };
}

/** Whether an alert's hints are steps that are all needed. Other alerts list alternatives. */
export function hasSteps({ code }: AlertView): boolean {
  return code === 'KV_OPEN_ACCESS';
}

export function stepsText({ hints }: AlertView): string {
  return `to close it: ${hints.join(', then ')}`;
}
