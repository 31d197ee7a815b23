import { createPrivateKey, X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { KvError } from '../../../core/errors.js';
import type { AuthorityReport } from '../../../core/views/security-views.js';
import { asError } from '../../../stdx/as-error.js';
import { readSecretFile, readTextFile } from '../files/secret-file.js';
import type { TlsFiles } from './acceptor.js';
import {
  certificateError,
  holderOf,
  type Holder,
  type VerifiedCertificate,
} from './certificate.js';

/** A node's certificate files, which have been checked against each other. */
export interface NodeFiles extends TlsFiles {
  readonly own: VerifiedCertificate;
  readonly authorities: readonly Omit<AuthorityReport, 'connections'>[];
}

/** The node that the files in a directory must belong to. A new node may not know its cluster. */
export interface Expected {
  readonly directory: string;
  readonly name: string;
  readonly cluster: string | undefined;
  readonly nowMs: number;
}

const CA = 'ca.crt';
const CERT = 'node.crt';
const KEY = 'node.key';
/** The extended key usages serverAuth and clientAuth. */
const NODE_USAGES = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'];
const LONGEST_CHAIN = 8;

/** Returns undefined if none of the files exists. @throws KvError KV_CONFIG_INVALID */
export function readNodeFiles(directory: string): TlsFiles | undefined {
  if (![CA, CERT, KEY].some((name) => existsSync(join(directory, name)))) return undefined;
  return {
    ca: readTextFile(join(directory, CA)),
    cert: readTextFile(join(directory, CERT)),
    key: readSecretFile(join(directory, KEY)),
  };
}

/** Checks that the files belong together and to this node. @throws KvError KV_CONFIG_INVALID */
export function checkNodeFiles(files: TlsFiles, expected: Expected): NodeFiles {
  const path = (name: string): string => join(expected.directory, name);
  const trusted = certificatesIn(files.ca, path(CA));
  const [leaf, ...intermediates] = certificatesIn(files.cert, path(CERT));
  const key = parsed(`${path(KEY)} is not an unencrypted PEM key`, () =>
    createPrivateKey({ key: files.key, passphrase: '' }),
  );
  if (!leaf.checkPrivateKey(key))
    throw invalid(`${path(KEY)} is not the key of ${CERT}: install both files of one pair`);
  const holder = checkHolder(leaf, expected);
  const roots = new Map(
    trusted.filter((one) => one.checkIssued(one)).map((one) => [one.fingerprint256, one]),
  );
  const root = chainOf(leaf, [...trusted, ...intermediates]).find((one) =>
    roots.has(one.fingerprint256),
  );
  if (root === undefined)
    throw invalid(`${path(CERT)} is from an authority that is not in ${CA}: add that authority`);
  if (Date.parse(root.validTo) <= expected.nowMs)
    throw invalid(`the authority of ${path(CERT)} has expired: issue it from a new authority`);
  parsed(`TLS cannot use the files in ${expected.directory}`, () => createSecureContext(files));
  const authorities = [...roots].map(([fingerprint, { subject, validTo }]) => ({
    name: /^CN=(.*)$/m.exec(subject)?.[1] ?? fingerprint,
    fingerprint,
    expiresAtMs: Date.parse(validTo),
  }));
  return { own: { authority: root.fingerprint256, ...holder }, authorities, ...files };
}

function checkHolder(leaf: X509Certificate, { directory, name, cluster, nowMs }: Expected): Holder {
  const path = join(directory, CERT);
  const fields = leaf.toLegacyObject();
  const wrong = (what: string): KvError =>
    invalid(`${path}: ${what}. Issue a new one: kv cert node ${name} HOST...`);
  const holder = holderOf(fields);
  if (holder === undefined) throw wrong(certificateError('BAD_SUBJECT', fields).message);
  if (holder.kind !== 'node' || holder.name !== name)
    throw wrong(`the certificate is for ${holder.kind} ${holder.name}, but this is node ${name}`);
  if (cluster !== undefined && holder.cluster !== cluster)
    throw invalid(
      `${path} is for cluster ${holder.cluster}, not ${cluster}. Issue it from this cluster's authority: kv cert init --name ${cluster}`,
    );
  if (NODE_USAGES.some((usage) => fields.ext_key_usage?.includes(usage) === false))
    throw wrong('the certificate must allow both server and client authentication');
  if (holder.expiresMs <= nowMs) throw wrong(certificateError('CERT_HAS_EXPIRED', fields).message);
  if (holder.issuedMs > nowMs)
    throw invalid(
      `${path}: ${certificateError('CERT_NOT_YET_VALID', fields).message}. Set the clock`,
    );
  return holder;
}

/** Returns the certificate, its issuer, that one's issuer, and so on. */
function chainOf(leaf: X509Certificate, issuers: readonly X509Certificate[]): X509Certificate[] {
  const chain = [leaf];
  for (const last of chain) {
    const issuer = issuers.find((one) => last.checkIssued(one) && last.verify(one.publicKey));
    if (issuer !== undefined && issuer !== last && chain.length < LONGEST_CHAIN) chain.push(issuer);
  }
  return chain;
}

function certificatesIn(text: string, path: string): [X509Certificate, ...X509Certificate[]] {
  const begin = '-----BEGIN CERTIFICATE-----';
  // A block without its end is an error, because the file may be half written.
  const [first, ...rest] = text
    .split(begin)
    .slice(1)
    .map((block) =>
      parsed(`${path} holds a damaged certificate`, () => new X509Certificate(begin + block)),
    );
  if (first === undefined) throw invalid(`${path} holds no PEM certificate`);
  return [first, ...rest];
}

function parsed<T>(problem: string, parse: () => T): T {
  try {
    return parse();
  } catch (cause) {
    // OpenSSL's messages end with the reason.
    const reason = asError(cause).message.split(':').at(-1) ?? '';
    throw new KvError('KV_CONFIG_INVALID', `${problem} (${reason})`, { cause });
  }
}

function invalid(message: string): KvError {
  return new KvError('KV_CONFIG_INVALID', message);
}
