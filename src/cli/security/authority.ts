import type { X509Certificate } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { badUsage, KvError } from '../../core/errors.js';
import { isHolderKind } from '../../core/security/security-state.js';
import { fieldsOf, isAuthority, pathOf } from '../../host/security/certificate-chain.js';
import type { CertificateRequest, KeyPair } from '../../host/security/issue-certificate.js';
import {
  certificatesPem,
  keyPem,
  readCertificates,
  readPrivateKey,
} from '../../host/security/pem-files.js';
import { asError } from '../../stdx/as-error.js';
import { certificateView, fieldOf, type CertificateView } from './certificate-view.js';
import { saveFile } from './save-file.js';

const TIME_ERRORS = ['CERT_HAS_EXPIRED', 'CERT_NOT_YET_VALID'];

export type Holder = Pick<CertificateRequest, 'kind' | 'name'>;

/** A new certificate, and the two files that its holder needs with it. */
export interface IssuedCertificate extends CertificateView {
  readonly keyFile: string;
  readonly caFile: string;
}

/**
 * A cluster's authority in the operator's directory. `ca.crt` lists the trusted authorities, oldest
 * first, and `ca.key` signs. `nodes/`, `routers/` and `users/` keep what it issued, for renewal and rotation.
 */
export class Authority {
  readonly dir: string;
  readonly trusted: readonly X509Certificate[];
  /** The trusted authority whose key is `ca.key`. */
  readonly signer: X509Certificate;
  /** The signer, then the authorities above it if it is an intermediate. */
  readonly chain: readonly X509Certificate[];
  readonly pair: KeyPair;
  readonly view: CertificateView;
  /** The cluster that new certificates name. */
  readonly cluster: string;

  /**
   * @param cluster applies to an operator's own authority that has issued nothing yet
   * @throws KvError KV_CONFIG_INVALID, KV_USAGE if the cluster is unknown
   */
  constructor(dir: string, cluster?: string) {
    const file = join(dir, 'ca.crt');
    const keyFile = join(dir, 'ca.key');
    const key = readPrivateKey(keyFile);
    this.dir = dir;
    this.trusted = readCertificates(file);
    const signer = this.trusted.find((one) => one.checkPrivateKey(key));
    if (signer === undefined)
      throw new KvError(
        'KV_CONFIG_INVALID',
        `${keyFile} is not the key of ${file}: restore both from a backup`,
      );
    this.signer = signer;
    this.chain = pathOf(signer, this.trusted);
    this.pair = { cert: signer.toString(), key: keyPem(key) };
    this.view = certificateView(signer, file);
    this.cluster = this.#servedCluster() ?? cluster ?? this.view.cluster;
    if (this.cluster === '') throw badUsage(`${file} names no cluster: add --cluster NAME`);
  }

  /** What an operator must still do before the issued certificates work. */
  get warnings(): readonly string[] {
    if (this.chain.some(isRoot)) return [];
    return [
      `${this.view.file} has no root certificate, which other TLS clients need: append it, and issue again`,
    ];
  }

  /** @throws KvError KV_USAGE if the directory already holds an authority */
  static async create(dir: string, cluster: string): Promise<Authority> {
    if (['ca.crt', 'ca.key'].some((name) => existsSync(join(dir, name))))
      throw badUsage(
        `${dir} already holds an authority, which is never overwritten: choose another name, or rotate it`,
        { hints: ['kv help cert rotate'] },
      );
    const { cert, key } = await newAuthority(cluster);
    await saveFile(join(dir, 'ca.key'), key, 'create');
    await saveFile(join(dir, 'ca.crt'), cert, 'create');
    return new Authority(dir);
  }

  /** Returns the latest certificate of a holder, if it has one. */
  latest(holder: Holder): CertificateView | undefined {
    const file = `${stemOf(this.dir, holder)}.crt`;
    return existsSync(file) ? certificateView(readCertificates(file)[0], file) : undefined;
  }

  /** Issues a certificate in place of the holder's previous one, and copies the files to `out`. */
  async issue(request: CertificateRequest, out?: string): Promise<IssuedCertificate> {
    const isServer = request.kind !== 'user';
    const kept = stemOf(this.dir, request);
    const stem = out === undefined ? kept : join(out, isServer ? request.kind : request.name);
    if (out !== undefined) refuseOverwrite(out, stem);
    const { cert, key } = await this.#sign(request);
    let caFile = this.view.file;
    for (const place of new Set([kept, stem])) {
      if (isServer || place !== kept) {
        caFile = join(dirname(place), 'ca.crt');
        await saveFile(caFile, certificatesPem(this.trusted));
      }
      await saveFile(`${place}.key`, key);
      await saveFile(`${place}.crt`, cert);
    }
    const file = `${stem}.crt`;
    return { ...certificateView(readCertificates(file)[0], file), keyFile: `${stem}.key`, caFile };
  }

  /** Returns a new certificate, followed by any intermediates, once it has passed a handshake. */
  async #sign(request: CertificateRequest): Promise<KeyPair> {
    const endMs = Math.min(...this.chain.map(({ validTo }) => Date.parse(validTo)));
    if (endMs <= Date.now())
      throw new KvError(
        'KV_CONFIG_INVALID',
        `the authority in ${this.dir} expired on ${new Date(endMs).toISOString().slice(0, 10)}: rotate it`,
        { hints: ['kv help cert rotate'] },
      );
    if (!isAuthority(this.signer)) throw this.#unusable('may not sign certificates');
    const { issueCertificate } = await import('../../host/security/issue-certificate.js');
    const { trialHandshake } = await import('../../node/security/io/trial-handshake.js');
    const issued = await issueCertificate(this.pair, { ...request, cluster: this.cluster, endMs });
    const cert = issued.cert + certificatesPem(this.chain.filter((one) => !isRoot(one)));
    const files = { ca: certificatesPem(this.trusted), cert, key: issued.key };
    const code = this.chain.some(isRoot) ? await trialHandshake(files, request.kind) : undefined;
    // The operator chooses the times, and the certificate's view reports them.
    if (code === undefined || TIME_ERRORS.includes(code)) return files;
    // Node.js has no code for these two objections.
    const why = code === 'UNSPECIFIED' ? 'name constraints, or explicit curve parameters' : code;
    throw this.#unusable(`does not allow this certificate (${why})`);
  }

  #unusable(problem: string): KvError {
    return new KvError(
      'KV_CONFIG_INVALID',
      `the authority in ${this.view.file} ${problem}: check its key usages and constraints, or use another`,
      { hints: ['kv help cert init'] },
    );
  }

  /** kv's authorities name their cluster. Any other serves the cluster of what it has issued. */
  #servedCluster(): string | undefined {
    const { subject } = fieldsOf(this.signer);
    if (fieldOf(subject, 'OU') === 'authority') return this.view.cluster;
    const issued = certificatesIn(this.dir).filter(({ kind }) => isHolderKind(kind));
    return issued.find(({ cluster }) => cluster !== '')?.cluster;
  }
}

/** Loads the X.509 library only now, because it is slow to load. */
export async function newAuthority(cluster: string): Promise<KeyPair> {
  const { createAuthority } = await import('../../host/security/issue-certificate.js');
  return await createAuthority({ cluster, nowMs: Date.now() });
}

/**
 * Waits for the next second and returns the time. Certificates hold whole seconds, so a
 * replacement from the second of a revocation would count as revoked too.
 */
export async function issueTime(): Promise<number> {
  const nextMs = (Math.floor(Date.now() / 1000) + 1) * 1000;
  await sleep(Math.max(0, nextMs - Date.now()));
  return Math.max(nextMs, Date.now());
}

/** Lists the certificates in a directory and in its `nodes`, `routers` and `users`. Reads no key. */
export function certificatesIn(dir: string): readonly CertificateView[] {
  const servers = ['node', 'router'].flatMap((kind) =>
    pathsIn(join(dir, `${kind}s`)).map((place) => join(place, `${kind}.crt`)),
  );
  return [...pathsIn(dir), ...servers, ...pathsIn(join(dir, 'users'))]
    .filter((file) => file.endsWith('.crt') && existsSync(file))
    .flatMap((file) => readCertificates(file).map((one) => certificateView(one, file)));
}

/** Lists a directory, which may be missing. @throws KvError KV_IO_FAILED */
export function pathsIn(dir: string): readonly string[] {
  try {
    return existsSync(dir)
      ? readdirSync(dir)
          .sort()
          .map((name) => join(dir, name))
      : [];
  } catch (cause) {
    throw new KvError('KV_IO_FAILED', `cannot list ${dir}: ${asError(cause).message}`, { cause });
  }
}

function isRoot({ subject, issuer }: X509Certificate): boolean {
  return subject === issuer;
}

function stemOf(dir: string, { kind, name }: Holder): string {
  return kind === 'user' ? join(dir, 'users', name) : join(dir, `${kind}s`, name, kind);
}

function refuseOverwrite(out: string, stem: string): void {
  if (existsSync(join(out, 'ca.key')) || stem === join(out, 'ca'))
    throw badUsage(
      `the copy would overwrite an authority's ca.crt in ${out}: omit --out, or choose another directory`,
    );
}
