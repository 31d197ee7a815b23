import { X509Certificate } from 'node:crypto';
import { KvError } from '../../core/errors.js';
import { CERTIFICATE_FAULTS, timeFault } from '../../core/security/certificate-times.js';
import type { DialTls } from '../../rpc/dial-security.js';
import { realTime } from '../../rpc/real-time.js';
import { errorMessage } from '../../stdx/as-error.js';
import type { SecurityOptions } from '../credentials.js';
import { checkedTls } from './security-options.js';

const RELOAD_MS = 10_000;
const UNANSWERED_MAX = 3;
/** Connections move one by one, because hundreds of handshakes at once would stall the program. */
const REDIAL_GAP_MS = 25;

/** Keeps a client's certificates current while it has connections. It keeps no process alive. */
export class TlsRenewal {
  tls: DialTls | undefined;
  readonly #load: SecurityOptions['loadTls'];
  readonly #warn: (warning: KvError) => void;
  readonly #redials = new Set<() => void>();
  #timer: NodeJS.Timeout | undefined;
  /** Loads are numbered, so that a slow one neither blocks nor undoes a later one. */
  #started = 0;
  #finished = 0;
  #unanswered = 0;
  #problem = '';

  constructor(
    tls: DialTls | undefined,
    load: SecurityOptions['loadTls'],
    warn: (warning: KvError) => void,
  ) {
    this.tls = tls;
    this.#load = load;
    this.#warn = warn;
  }

  /** Calls `redial` after each change. Returns a function that stops it. */
  follow(redial: () => void): () => void {
    this.#redials.add(redial);
    if (this.#load)
      this.#timer ??= realTime.setInterval(() => void this.reload(), RELOAD_MS).unref();
    return () => {
      this.#redials.delete(redial);
      if (this.#redials.size > 0) return;
      realTime.clearInterval(this.#timer);
      this.#timer = undefined;
    };
  }

  /** If the new certificates are unusable, keeps the old ones and says so once. */
  async reload(): Promise<void> {
    if (!this.#load) return;
    const turn = ++this.#started;
    if (this.#unanswered++ === UNANSWERED_MAX) this.#report(new Error('loadTls does not return'));
    try {
      const tls = checkedTls(await this.#load());
      if (turn < this.#finished) return;
      this.#finished = turn;
      if (JSON.stringify(tls) !== JSON.stringify(this.tls)) this.#use(tls);
      this.#problem = '';
    } catch (cause) {
      this.#report(cause);
    } finally {
      this.#unanswered = 0;
    }
  }

  #report(cause: unknown): void {
    const message = `the client keeps its previous certificates: ${errorMessage(cause)}`;
    if (message !== this.#problem) this.#warn(new KvError('KV_CONFIG_INVALID', message, { cause }));
    this.#problem = message;
  }

  #use(tls: DialTls): void {
    if (tls.cert !== undefined) {
      const { validFrom, validTo } = new X509Certificate(tls.cert);
      const validity = { validFromMs: Date.parse(validFrom), expiresAtMs: Date.parse(validTo) };
      const fault = timeFault([validity], realTime.wallMs());
      if (fault !== undefined) throw new Error(`the new one ${CERTIFICATE_FAULTS[fault]}`);
    } else if (this.tls?.cert !== undefined) throw new Error('loadTls returned no cert and key');
    this.tls = tls;
    for (const [at, redial] of [...this.#redials].entries())
      realTime
        .setTimeout(() => {
          if (this.#redials.has(redial)) redial();
        }, at * REDIAL_GAP_MS)
        .unref();
  }
}
