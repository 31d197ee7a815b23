/** The contents of PEM files. */
export interface TlsOptions {
  /** The authorities that may sign a node's certificate: `ca.crt`. */
  readonly ca: string | Uint8Array;
  /** A user's certificate, to log in without a password. */
  readonly cert?: string | Uint8Array | undefined;
  /** The private key of `cert`. */
  readonly key?: string | Uint8Array | undefined;
}

/** How a client encrypts its connections and logs in. By default it does neither. */
export interface SecurityOptions {
  /** Connects with TLS 1.3, and never falls back to a plain connection. */
  readonly tls?: TlsOptions | undefined;
  /**
   * Returns the current certificates, for a program that outlives them. The client calls it every
   * 10 s, and moves its connections if the result has changed. `connect` then needs no `tls`.
   */
  readonly loadTls?: (() => TlsOptions | Promise<TlsOptions>) | undefined;
  /** Logs in with `password`, which needs `tls` and takes precedence over a certificate. */
  readonly user?: string | undefined;
  readonly password?: string | undefined;
}
