import { createHash, type KeyObject, type X509Certificate } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { KvError } from '../../core/errors.js';
import { timeFault, type Validity } from '../../core/security/certificate-times.js';
import type { AuthorityReport } from '../../core/security/security-views.js';
import {
  fieldsOf,
  pathOf,
  rootOf,
  rootsIn,
  validityOf,
} from '../../host/security/certificate-chain.js';
import {
  certificatesPem,
  keyPem,
  readCertificates,
  readPrivateKey,
} from '../../host/security/pem-files.js';
import { asError } from '../../stdx/as-error.js';
import {
  certificateError,
  holderOf,
  type Holder,
  type VerifiedCertificate,
} from './certificate.js';
import type { TlsFiles } from './tls-acceptor.js';

/** A node's certificate files, as text and parsed. */
export interface ReadFiles extends TlsFiles {
  readonly trusted: readonly X509Certificate[];
  /** The node's certificate, then any intermediate authorities. */
  readonly chain: ReturnType<typeof readCertificates>;
  readonly privateKey: KeyObject;
  readonly names: PairNames;
}

/** The file names of a certificate and its key. */
interface PairNames {
  readonly cert: string;
  readonly key: string;
}

/** A node's certificate files, which have been checked against each other. */
export interface NodeFiles extends ReadFiles {
  readonly own: VerifiedCertificate;
  /** Of the certificate, and then of its issuers. */
  readonly validities: readonly Validity[];
  readonly authorities: readonly Omit<AuthorityReport, 'connections'>[];
}

/** Whose files a directory holds. A router takes its name from its certificate. */
export type Owner =
  | { readonly kind: 'node'; readonly name: string }
  | { readonly kind: 'router'; readonly name?: undefined };

/** Whom the files in a directory must belong to. A new node may not know its cluster. */
export interface Expected {
  readonly directory: string;
  readonly owner: Owner;
  readonly cluster: string | undefined;
  readonly nowMs: number;
}

const CA = 'ca.crt';
/** The extended key usages serverAuth and clientAuth. */
const NODE_USAGES = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'];

/**
 * Reads `node.crt` and `node.key`, or else the pair that is named after the node, so that nodes can
 * share a directory. A router reads `router.crt` and `router.key`, or else the only pair. Both fall
 * back on `tls.crt` and `tls.key`, as in a Kubernetes Secret. Returns undefined if none of the files exists.
 * @throws KvError KV_CONFIG_INVALID
 */
export function readNodeFiles(directory: string, { kind, name }: Owner): ReadFiles | undefined {
  const exists = (file: string): boolean => existsSync(join(directory, file));
  const names = [kind, ...(name === undefined ? onlyStem(directory) : [name]), 'tls']
    .map((stem) => ({ cert: `${stem}.crt`, key: `${stem}.key` }))
    .find(({ cert, key }) => cert !== CA && (exists(cert) || exists(key)));
  if (names === undefined) {
    if (!exists(CA)) return undefined;
    const named = name === undefined ? '' : `, or ${name}.crt and ${name}.key`;
    throw invalid(
      kind,
      `${directory} has no certificate for ${name ?? 'a router'}: add ${kind}.crt and ${kind}.key${named}, or tls.crt and tls.key`,
    );
  }
  const trusted = readCertificates(join(directory, CA));
  const chain = readCertificates(join(directory, names.cert));
  const privateKey = readPrivateKey(join(directory, names.key));
  const text = {
    ca: certificatesPem(trusted),
    cert: certificatesPem(chain),
    key: keyPem(privateKey),
  };
  return { trusted, chain, privateKey, names, ...text };
}

function onlyStem(directory: string): string[] {
  if (!existsSync(join(directory, CA))) return [];
  const files = readdirSync(directory).filter((file) => file.endsWith('.crt') && file !== CA);
  return files.length === 1 ? files.map((file) => file.slice(0, -'.crt'.length)) : [];
}

/** Checks that the files belong together and to their owner. @throws KvError KV_CONFIG_INVALID */
export function checkNodeFiles(files: ReadFiles, expected: Expected): NodeFiles {
  const path = (name: string): string => join(expected.directory, name);
  const { trusted, chain, privateKey, names } = files;
  const { kind } = expected.owner;
  const [leaf] = chain;
  if (!leaf.checkPrivateKey(privateKey))
    throw invalid(
      kind,
      `${path(names.key)} is not the key of ${names.cert}: install both files of one pair`,
    );
  // An authority can be renewed with the same key, and both certificates may be listed.
  const isLapsed = (one: X509Certificate): number =>
    Number(timeFault([validityOf(one)], expected.nowMs) !== undefined);
  const issuers = [...trusted, ...chain].sort(
    (a, b) => isLapsed(a) - isLapsed(b) || Date.parse(b.validTo) - Date.parse(a.validTo),
  );
  const validities = pathOf(leaf, issuers).map(validityOf);
  if (timeFault(validities, expected.nowMs) === 'authority expired')
    throw invalid(
      kind,
      `the authority of ${path(names.cert)} has expired: issue it from a new authority`,
    );
  const holder = checkHolder(leaf, path(names.cert), expected);
  const roots = new Map(rootsIn(trusted).map((one) => [one.fingerprint256, one]));
  const root = rootOf(chain, trusted);
  if (root === undefined)
    throw invalid(
      kind,
      `${path(names.cert)} is from an authority that is not in ${CA}: add that authority`,
    );
  checkUsable(files, expected);
  const authorities = [...roots].map(([fingerprint, one]) => ({
    name: /^CN=(.*)$/m.exec(one.subject)?.[1] ?? fingerprint,
    fingerprint,
    keyId: createHash('sha256')
      .update(one.subject)
      .update(one.publicKey.export({ type: 'spki', format: 'der' }))
      .digest('base64'),
    ...validityOf(one),
  }));
  return { own: { authority: root.fingerprint256, ...holder }, validities, authorities, ...files };
}

function checkHolder(
  leaf: X509Certificate,
  path: string,
  { owner: { kind, name }, cluster, nowMs }: Expected,
): Holder {
  const fields = fieldsOf(leaf);
  const wrong = (what: string): KvError => invalid(kind, `${path}: ${what}; issue a new one`);
  const holder = holderOf(fields);
  if (holder === undefined) throw wrong(certificateError('BAD_SUBJECT', fields).message);
  if (holder.kind !== kind || holder.name !== (name ?? holder.name)) {
    const own = name === undefined ? 'a router' : `node ${name}`;
    throw wrong(`the certificate is for ${holder.kind} ${holder.name}, but this is ${own}`);
  }
  if (cluster !== undefined && holder.cluster !== cluster)
    throw invalid(
      kind,
      `${path} is for cluster ${holder.cluster}, not ${cluster}: issue it from an authority with that name`,
    );
  if (NODE_USAGES.some((usage) => fields.ext_key_usage?.includes(usage) === false))
    throw wrong('the certificate must allow both server and client authentication');
  if (holder.expiresMs <= nowMs) throw wrong(certificateError('CERT_HAS_EXPIRED', fields).message);
  if (holder.validFromMs > nowMs)
    throw invalid(
      kind,
      `${path}: ${certificateError('CERT_NOT_YET_VALID', fields).message}. Set the clock`,
    );
  return holder;
}

/** OpenSSL has rules of its own, such as a minimum key size. */
function checkUsable({ ca, cert, key }: TlsFiles, { directory, owner: { kind } }: Expected): void {
  try {
    createSecureContext({ ca, cert, key });
  } catch (error) {
    throw invalid(kind, `TLS cannot use the files in ${directory}: ${asError(error).message}`);
  }
}

function invalid(kind: Owner['kind'], message: string): KvError {
  return new KvError('KV_CONFIG_INVALID', message, { hints: [`kv help cert ${kind}`] });
}
