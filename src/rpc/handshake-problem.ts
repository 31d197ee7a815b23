import type { PeerCertificate } from 'node:tls';
import { CALLER_ADVICE } from '../core/caller-advice.js';
import type { ErrorReason } from '../core/error-reasons.js';
import { isName } from '../core/metadata/names.js';
import { hostsIn } from '../core/security/certificate-hosts.js';
import type { TlsProblem } from '../core/security/handshake-error.js';

/** What is known about a failed handshake. */
export interface Handshake {
  /** Node.js's error code. */
  readonly code: string;
  readonly host: string;
  readonly address: string;
  readonly nowMs: number;
  /** Peers have no contexts or flags, so they get other advice. */
  readonly isPeer: boolean;
}

const OTHER_AUTHORITY = /SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)|CERT_SIGNATURE_FAILURE/;
const NOT_TLS = /WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/;

/** Explains a handshake that ended before the node showed a certificate. */
export function protocolProblem({ code, address, isPeer }: Handshake): TlsProblem {
  if (NOT_TLS.test(code)) {
    const or = isPeer ? '' : `, or ${CALLER_ADVICE.omitTls.command}`;
    const message = `${address} does not speak TLS. Install its certificate${or}.`;
    return { message, reason: 'no-tls', subject: address };
  }
  if (/PROTOCOL_VERSION|UNSUPPORTED_PROTOCOL/.test(code)) {
    const message = `${address} does not speak TLS 1.3. Check that the address is a kv node's.`;
    return { message, reason: 'not-kv' };
  }
  return { message: `${address}: the TLS handshake failed (${code}). Check the node's log.` };
}

/** Explains why a node's certificate was not accepted, and what to do. */
export function certificateProblem(handshake: Handshake, certificate: PeerCertificate): TlsProblem {
  const { code, host, address, nowMs, isPeer } = handshake;
  const problem = (message: string, reason?: ErrorReason): TlsProblem => ({
    message,
    reason,
    subject: address,
  });
  const issue = `kv cert node ${nameIn(certificate)} HOST...`;
  if (OTHER_AUTHORITY.test(code)) {
    const advice = isPeer
      ? 'Install the same ca.crt on both nodes.'
      : CALLER_ADVICE.checkAuthority.command;
    return problem(`the certificate is from another authority. ${advice}`, 'untrusted');
  }
  if (code === 'CERT_HAS_EXPIRED') {
    const endMs = Date.parse(certificate.valid_to);
    return endMs <= nowMs
      ? problem(
          `the node's certificate expired on ${minuteOf(endMs).day}. Renew it: ${issue}`,
          'expired',
        )
      : problem(
          "the authority's certificate has expired. Replace it: kv cert rotate",
          'authority-expired',
        );
  }
  if (code === 'CERT_NOT_YET_VALID')
    return problem(
      `${tooEarly(Date.parse(certificate.valid_from), nowMs)}. Set the clock.`,
      'not-yet-valid',
    );
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    const hosts = hostsIn(certificate.subjectaltname);
    const use = hosts.length > 1 ? 'one of those names' : 'that name';
    return problem(
      hosts.length === 0
        ? `the certificate does not cover ${host}. Add it: ${issue}`
        : `the certificate covers ${hosts.join(', ')}, not ${host}. Use ${use}, or add ${host}: ${issue}`,
    );
  }
  return problem(
    `the certificate is not valid for a node (${code}). Issue one: ${issue}`,
    'wrong-name',
  );
}

function tooEarly(fromMs: number, nowMs: number): string {
  if (!(fromMs > nowMs)) return "the authority's certificate is not valid yet";
  // Round up, so that the two times never read the same.
  const from = minuteOf(fromMs + 59_999);
  const now = minuteOf(nowMs);
  const show = ({ day, time }: typeof now): string =>
    from.day === now.day ? `${time} UTC` : `${day} ${time} UTC`;
  return `the certificate is valid from ${show(from)}, but this clock says ${show(now)}`;
}

function minuteOf(ms: number): { readonly day: string; readonly time: string } {
  const text = new Date(ms).toISOString();
  return { day: text.slice(0, 10), time: text.slice(11, 16) };
}

/** The certificate is untrusted, and users paste the advice, so only a plain name gets into it. */
function nameIn({ subject }: Partial<PeerCertificate>): string {
  const name: unknown = subject?.CN;
  return typeof name === 'string' && isName(name) && !name.startsWith('-') ? name : 'NAME';
}
