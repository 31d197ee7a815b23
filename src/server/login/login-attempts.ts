import { backoffMs } from '../../stdx/backoff.js';

const FREE_FAILURES = 5;
const WAIT = { baseMs: 1_000, maxMs: 60_000 };
const FORGET_MS = 15 * 60_000;

/** More different passwords than this are a search, and not mistakes or outdated clients. */
const GUESSES_MAX = 32;

/** The unsuccessful logins of one user from one network. Passwords appear only as digests. */
export class LoginAttempts {
  /** Whether each digest is known to be wrong. */
  readonly #tried = new Map<string, boolean>();
  #checks = 0;
  #lastCheckMs: number;

  constructor(nowMs: number) {
    this.#lastCheckMs = nowMs;
  }

  isForgotten(nowMs: number): boolean {
    return nowMs - this.#lastCheckMs >= FORGET_MS;
  }

  /**
   * Whether even the right password must wait its turn. If it never did, an immediate "wait" would
   * mean "wrong", and a search could run at the speed of the network.
   */
  isSearch(): boolean {
    return this.#tried.size >= GUESSES_MAX;
  }

  isKnownWrong(digest: string): boolean {
    return this.#tried.get(digest) === true;
  }

  record(digest: string, { isWrong }: { readonly isWrong: boolean }): void {
    if (!this.isSearch()) this.#tried.set(digest, isWrong);
  }

  /** Returns the time until the next password may be checked. */
  waitMs(nowMs: number): number {
    if (this.#checks < FREE_FAILURES) return 0;
    const delayMs = backoffMs(WAIT, this.#checks - FREE_FAILURES);
    return Math.max(0, this.#lastCheckMs + delayMs - nowMs);
  }

  /** Counts a check when it starts, so that parallel guesses gain nothing. */
  countCheck(nowMs: number): void {
    this.#checks += 1;
    this.#lastCheckMs = nowMs;
  }
}

/** Returns an IPv4 address, or the /64 of an IPv6 address, since one machine may own all of it. */
export function networkOf(host: string): string {
  const [address = ''] = host.split('%');
  if (address.includes('.')) return address.slice(address.lastIndexOf(':') + 1);
  const [head = [], tail = []] = address.split('::').map((part) => part.split(':').filter(Boolean));
  const zeros = Array.from({ length: 8 - head.length - tail.length }, () => '0');
  return [...head, ...zeros, ...tail].slice(0, 4).join(':');
}
