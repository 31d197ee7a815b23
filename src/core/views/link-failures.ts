import { formatDuration } from '../../stdx/duration.js';
import { namesText } from '../../stdx/wording.js';
import { refusesIdentity, type ErrorCode, type KvError } from '../errors.js';

/** Why one node cannot dial another. */
export interface LinkFailureView {
  /** A `LinkCause`. Later releases may add causes. */
  readonly cause: string;
  /** The error of the latest attempt. */
  readonly detail: string;
  readonly forMs: number;
}

/** The links that fail for one cause, from some nodes to others, by name. */
export interface BrokenLinks extends LinkFailureView {
  readonly from: readonly string[];
  readonly to: readonly string[];
  /** The number of links. If many groups were merged, not every pair of `from` and `to` fails. */
  readonly count: number;
}

/**
 * Where the fault is. With `network`, nothing shows that the peer runs. Otherwise it responds, and
 * the fault is in the `peer`, in the dialling node (`own`), or in `either`.
 */
export type LinkFault = 'network' | 'peer' | 'own' | 'either';

interface CauseRow {
  readonly fault: LinkFault;
  /**
   * The reason and the next step. FROM and TO stand for the two ends, and DETAIL for the error.
   */
  readonly why: string;
  readonly next?: string;
  readonly hint?: string;
}

const RENEW = { next: 'issue and install a new one', hint: 'kv help cert node' } as const;
const INSTALL = { next: 'issue and install a certificate', hint: 'kv help cert node' } as const;
const TRUST = {
  next: 'give every node the same ca.crt, and a certificate from it',
  hint: 'kv security status',
} as const;
const FIREWALL = { next: 'check firewalls and routes to the peer port' } as const;
const ADDRESS = { next: 'check the address that the node advertises' } as const;

/** The causes of failed links. Most have the name of the error's reason. */
const CAUSES = {
  'own-revoked': {
    fault: 'own',
    why: 'the certificate of FROM was revoked',
    ...RENEW,
  },
  revoked: {
    fault: 'peer',
    why: 'the certificate of TO was revoked',
    ...RENEW,
  },
  'own-expired': {
    fault: 'own',
    why: 'the certificate of FROM has expired',
    ...RENEW,
  },
  'authority-expired': {
    fault: 'either',
    why: 'the certificate authority has expired',
    next: 'replace it',
    hint: 'kv help cert rotate',
  },
  expired: {
    fault: 'peer',
    why: 'the certificate of TO has expired',
    ...RENEW,
  },
  'not-yet-valid': {
    fault: 'either',
    why: 'the certificate of TO is not valid yet',
    next: 'set the clocks',
  },
  untrusted: {
    fault: 'either',
    why: 'the certificate of TO is from an authority that is not trusted by FROM',
    ...TRUST,
  },
  'own-untrusted': {
    fault: 'own',
    why: 'the certificate of FROM is not accepted by TO',
    ...TRUST,
  },
  'wrong-name': {
    fault: 'either',
    why: 'DETAIL',
    next: "install each node's own certificate",
    hint: 'kv help cert node',
  },
  'own-no-tls': {
    fault: 'own',
    why: 'the cluster requires TLS, but there is no certificate on FROM',
    ...INSTALL,
  },
  'no-tls': {
    fault: 'peer',
    why: 'the cluster uses TLS, but there is no certificate on TO',
    ...INSTALL,
  },
  version: {
    fault: 'either',
    why: 'DETAIL',
    hint: 'kv cluster upgrade',
  },
  'other-history': { fault: 'either', why: 'DETAIL' },
  'other-cluster': {
    fault: 'network',
    why: 'a node of another cluster has the address of TO',
    next: 'check its data directory',
  },
  identity: {
    fault: 'network',
    why: 'DETAIL',
  },
  'other-node': { fault: 'network', why: 'DETAIL', ...ADDRESS },
  'not-kv': {
    fault: 'network',
    why: 'another service has the peer port of TO',
    ...ADDRESS,
  },
  starting: { fault: 'network', why: 'DETAIL' },
  refused: {
    fault: 'network',
    why: 'connection refused',
    next: 'check that the node runs, and that no firewall rejects its peer port',
  },
  unresolved: {
    fault: 'network',
    why: 'the host name does not resolve',
    next: 'check DNS, and the address that the node advertises',
  },
  'no-route': { fault: 'network', why: 'no route to host', ...FIREWALL },
  'no-response': {
    fault: 'network',
    why: 'no response',
    ...FIREWALL,
  },
  closed: {
    fault: 'network',
    why: 'the connection is closed without a response',
    next: 'check firewalls and proxies in front of the peer port',
  },
  other: { fault: 'network', why: 'DETAIL', ...FIREWALL },
} as const satisfies Readonly<Record<string, CauseRow>>;

/** The causes of errors that have no reason of their own. */
const CAUSE_OF_CODE: Partial<Record<ErrorCode, keyof typeof CAUSES>> = {
  KV_FORMAT_UNKNOWN: 'version',
  KV_CLUSTER_MISMATCH: 'other-cluster',
  KV_NOT_A_KV_NODE: 'not-kv',
  KV_NOT_READY: 'starting',
};

const ROWS: ReadonlyMap<string, CauseRow> = new Map(Object.entries(CAUSES));
/** A peer chooses the text of its refusal, and it is repeated in every report. */
const MAX_DETAIL_LENGTH = 500;

/** Classifies the error that broke a link of the node named `ownName`. */
export function linkFailureOf(
  { code, message, reason, subject }: KvError,
  ownName = '',
): Omit<LinkFailureView, 'forMs'> {
  const detail = message.slice(0, MAX_DETAIL_LENGTH);
  // Both ends check both certificates, so only the name shows which one was revoked.
  if (reason === 'revoked' && subject === ownName) return { cause: 'own-revoked', detail };
  if (reason === 'tls-required') return { cause: 'own-no-tls', detail };
  if (reason !== undefined && ROWS.has(reason)) return { cause: reason, detail };
  return { cause: refusesIdentity(code) ? 'identity' : (CAUSE_OF_CODE[code] ?? 'other'), detail };
}

function rowOf({ cause }: Pick<LinkFailureView, 'cause'>): CauseRow {
  return ROWS.get(cause) ?? CAUSES.other;
}

export function faultOf(failure: Pick<LinkFailureView, 'cause'>): LinkFault {
  return rowOf(failure).fault;
}

/** Whether the peer responds, but one end does not accept the other. */
export function isRefusal(failure: Pick<LinkFailureView, 'cause'> | undefined): boolean {
  return failure !== undefined && faultOf(failure) !== 'network';
}

/** The words for the two ends of a link. */
interface LinkEnds {
  readonly from: string;
  readonly to: string;
}

/** Says why a link fails. */
export function causeText(failure: Omit<LinkFailureView, 'forMs'>, { from, to }: LinkEnds): string {
  const words: Readonly<Record<string, string>> = { FROM: from, TO: to, DETAIL: failure.detail };
  return rowOf(failure).why.replace(/FROM|TO|DETAIL/g, (word) => words[word] ?? word);
}

/** Says why a link fails, and what to do about it. */
export function remedyText(failure: Omit<LinkFailureView, 'forMs'>, ends: LinkEnds): string {
  const { next } = rowOf(failure);
  return `${causeText(failure, ends)}${next === undefined ? '' : `: ${next}`}`;
}

/** Returns the command that helps with a cause, if there is one. */
export function causeHints(failure: LinkFailureView): readonly string[] {
  const { hint } = rowOf(failure);
  return hint === undefined ? [] : [hint];
}

/** Says who cannot dial whom, why, and what to do. `ends` replaces the lists of names. */
export function brokenLinksText(links: BrokenLinks, ends?: LinkEnds): string {
  const named = { from: namesText(links.from), to: namesText(links.to) };
  const { from, to } = ends ?? named;
  const some = isEveryPair(links) ? '' : ` on ${links.count} of their links`;
  return `${from} cannot dial ${to}${some} for ${formatDuration(links.forMs)}; ${remedyText(links, named)}`;
}

function isEveryPair({ from, to, count }: BrokenLinks): boolean {
  return count === from.length * to.length;
}

/** Returns a test of whether one node is known to be unable to dial another. */
export function cannotDial(groups: readonly BrokenLinks[]): (from: string, to: string) => boolean {
  const sets = groups
    .filter(isEveryPair)
    .map(({ from, to }) => ({ from: new Set(from), to: new Set(to) }));
  return (from, to) => sets.some((set) => set.from.has(from) && set.to.has(to));
}
