import type { RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';
import { renderTable, type Column } from '../output/table.js';
import type { IssuedCertificate } from './authority.js';
import type { CertificateView } from './certificate-view.js';

const ROLES = {
  valid: 'ok',
  'expires soon': 'warn',
  expired: 'bad',
  'not yet valid': 'bad',
} as const;

const COLUMNS: readonly Column<CertificateView>[] = [
  { title: 'KIND', cell: ({ kind }) => kind || '-' },
  { title: 'NAME', cell: ({ name }) => name || '-' },
  { title: 'CLUSTER', cell: ({ cluster }) => cluster || '-', drop: 2 },
  { title: 'EXPIRES', cell: ({ expires }) => expires.slice(0, 10) },
  { title: 'STATE', cell: ({ state }) => state, role: ({ state }) => ROLES[state] },
  { title: 'AUTHORITY', cell: ({ authority }) => authority, drop: 3 },
  { title: 'HOSTS', cell: ({ hosts }) => hosts.join(',') || '-', drop: 1 },
  { title: 'VALID FROM', cell: ({ validFrom }) => validFrom, wide: true },
  { title: 'FILE', cell: ({ file }) => file, wide: true },
  { title: 'SHA-256', cell: ({ fingerprint }) => fingerprint, wide: true },
];

export function certificateTable(
  views: readonly CertificateView[],
  options: RenderOptions,
): readonly string[] {
  return renderTable(COLUMNS, views, options);
}

/** Describes a new certificate and lists its files. */
export function issuedLines(issued: IssuedCertificate): readonly string[] {
  const { kind, name, cluster, expires, hosts } = issued;
  return [
    `issued a certificate for ${kind} ${name} of cluster ${cluster}, valid until ${expires.slice(0, 10)}`,
    ...(kind === 'user' ? [] : [`  hosts        ${[...hosts, 'loopback'].join(', ')}`]),
    `  authority    ${issued.caFile}`,
    `  certificate  ${issued.file}`,
    `  key          ${issued.keyFile}`,
  ].map(cleanText);
}
