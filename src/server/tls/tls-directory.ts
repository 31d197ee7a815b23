import { accessSync, constants } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { KvError } from '../../core/errors.js';
import { timeFault, type CertificateFault } from '../../core/security/certificate-times.js';
import type { EventSink } from '../../core/views/event-views.js';
import type { Clock } from '../../env/clock.js';
import type { Metrics } from '../../env/metrics.js';
import { errorCode } from '../../stdx/as-error.js';
import type { VerifiedCertificate } from './certificate.js';
import {
  checkNodeFiles,
  readNodeFiles,
  type Expected,
  type NodeFiles,
  type Owner,
} from './node-certificates.js';
import type { TlsSource } from './tls-acceptor.js';

export interface TlsDirectoryParts {
  readonly path: string;
  /** The operator named the directory, so it is a mistake if it is empty. */
  readonly isExplicit: boolean;
  readonly owner: Owner;
  readonly cluster: () => string | undefined;
  readonly clock: Clock;
  readonly events: EventSink;
}

/** How often the files are read. */
export const RELOAD_MS = 10_000;

/** Holds the last usable set of files from `--tls-dir`. */
export class TlsDirectory implements TlsSource {
  readonly path: string;
  readonly #parts: TlsDirectoryParts;
  /** The key ids of all authorities loaded so far, by fingerprint. */
  readonly #keyIds = new Map<string, string | undefined>();
  #files: NodeFiles | undefined;
  #generation = 0;
  #loadError = '';
  #isReading = false;

  /** @throws KvError KV_CONFIG_INVALID if the files are unusable */
  constructor(parts: TlsDirectoryParts) {
    this.path = resolve(parts.path);
    this.#parts = parts;
    this.#load();
  }

  current(): NodeFiles | undefined {
    return this.#files;
  }

  /** Counts the sets loaded so far. */
  generation(): number {
    return this.#generation;
  }

  /** Why the last reload failed; empty if it did not. */
  loadError(): string {
    return this.#loadError;
  }

  /** Whether a certificate has expired or lost its authority since it was verified. */
  hasLapsed({ authority, expiresMs }: VerifiedCertificate): boolean {
    const known = this.#keyIds.get(authority);
    const isKept =
      known === undefined || this.#files?.authorities.some(({ keyId }) => keyId === known);
    return isKept !== true || expiresMs < this.#parts.clock.wallMs();
  }

  /** Why the loaded certificate is not valid now, if it is not. */
  fault(): CertificateFault | undefined {
    return timeFault(this.#files?.validities ?? [], this.#parts.clock.wallMs());
  }

  /** Calls `reload` once a thread has read the directory, so that a hung disk does not block the main one. */
  whenReadable(reload: () => void): void {
    if (this.#isReading) return;
    this.#isReading = true;
    // The reload reports any error.
    void Promise.allSettled([readFile(join(this.path, 'ca.crt'))]).then(() => {
      this.#isReading = false;
      reload();
    });
  }

  /** Checks the loaded set again, once the cluster is known. @throws KvError KV_CONFIG_INVALID */
  verify(): void {
    if (this.#files !== undefined) checkNodeFiles(this.#files, this.#expected());
  }

  /** Loads the files if they have changed. If they are unusable, keeps the old set and says so once. */
  reload(): void {
    const { events } = this.#parts;
    try {
      const loaded = this.#load();
      this.#loadError = '';
      if (loaded === undefined) return;
      const until = new Date(loaded.own.expiresMs).toISOString().slice(0, 10);
      const message = `loaded the certificates in ${this.path}, valid until ${until}`;
      events.emit({ kind: 'transport', severity: 'info', message });
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (error.message === this.#loadError) return;
      this.#loadError = error.message;
      const message = `certificates not loaded: ${error.message}`;
      events.emit({ kind: 'transport', severity: 'warn', message });
    }
  }

  /** Returns the new set, or undefined if nothing has changed. */
  #load(): NodeFiles | undefined {
    try {
      return this.#loadOnce();
    } catch {
      // Kubernetes swaps all files at once, but may do so between two reads.
      return this.#loadOnce();
    }
  }

  #loadOnce(): NodeFiles | undefined {
    const old = this.#files;
    const { kind } = this.#parts.owner;
    const read = readNodeFiles(this.path, this.#parts.owner);
    if (read === undefined) {
      if (old === undefined && !this.#parts.isExplicit) return undefined;
      throw new KvError(
        'KV_CONFIG_INVALID',
        isClosed(this.path)
          ? `cannot read ${this.path}: permission denied; let the ${kind}'s user enter it and its parents`
          : `cannot find ca.crt, ${kind}.crt and ${kind}.key in ${this.path}: copy them there`,
        { hints: [`kv help cert ${kind}`] },
      );
    }
    if (read.ca === old?.ca && read.cert === old.cert && read.key === old.key) return undefined;
    this.#files = checkNodeFiles(read, this.#expected());
    this.#generation += 1;
    for (const { fingerprint, keyId } of this.#files.authorities)
      this.#keyIds.set(fingerprint, keyId);
    return this.#files;
  }

  #expected(): Expected {
    const { owner, cluster, clock } = this.#parts;
    return { directory: this.path, owner, cluster: cluster(), nowMs: clock.wallMs() };
  }
}

/** Adds the metric that tells when the loaded certificates expire. */
export function reportExpiries(metrics: Metrics, directory: TlsDirectory): void {
  metrics.gaugesFrom(
    {
      name: 'kv_tls_expiry_timestamp_seconds',
      help: "When a node's or router's certificate and the first of its trusted authorities expire.",
      label: 'certificate',
    },
    () => {
      const files = directory.current();
      if (files === undefined) return new Map();
      return new Map([
        [files.own.kind, files.own.expiresMs / 1000],
        ['authority', Math.min(...files.authorities.map(({ expiresAtMs }) => expiresAtMs)) / 1000],
      ]);
    },
  );
}

/** Whether this user may not enter a directory, whose files then seem to be missing. */
function isClosed(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return false;
  } catch (error) {
    return errorCode(error) === 'EACCES';
  }
}
