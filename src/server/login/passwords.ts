import { createHmac, randomBytes } from 'node:crypto';
import { KvError } from '../../core/errors.js';
import type { PasswordHash } from '../../core/security/security-state.js';
import type { Clock } from '../../env/clock.js';
import type { Counter, Metrics } from '../../env/metrics.js';
import { DECOY_HASH, hashPassword, matchesPassword } from '../../host/security/scrypt.js';
import { LruCache } from '../../stdx/lru-cache.js';
import { Semaphore } from '../../stdx/semaphore.js';
import { LoginAttempts, networkOf } from './login-attempts.js';

const WAITING_MAX = 32;
/** One network must not fill the queue for everybody. */
const CHECKS_PER_NETWORK = 8;
const REMEMBERED = { maxEntries: 4096 };

/** A password login. */
export interface PasswordLogin {
  readonly user: string;
  readonly password: string;
  /** The client's IP address. */
  readonly host: string;
}

interface Check {
  readonly network: string;
  readonly matches: Promise<boolean>;
}

/** Hashes and verifies a node's passwords, one at a time: scrypt shares its threads with LevelDB. */
export class Passwords {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #hashes: Counter;
  readonly #turn = new Semaphore({ permits: 1, maxWaiting: WAITING_MAX });
  /** Exists only in memory, so a digest is useless outside this process. */
  readonly #digestKey = randomBytes(32);
  readonly #verified = new LruCache<string, true>(REMEMBERED);
  /** Running checks by digest. A client's parallel calls share one. */
  readonly #checks = new Map<string, Check>();
  readonly #attempts = new LruCache<string, LoginAttempts>(REMEMBERED);
  /** Kept apart, so that invented names cannot evict the attempts against a real user. */
  readonly #decoyAttempts = new LruCache<string, LoginAttempts>(REMEMBERED);

  constructor(env: { readonly clock: Pick<Clock, 'monotonicMs'>; readonly metrics: Metrics }) {
    this.#clock = env.clock;
    this.#hashes = env.metrics.counter({
      name: 'kv_password_hashes_total',
      help: 'Runs of scrypt, to check or set a password.',
    });
  }

  /** @throws KvError KV_OVERLOADED */
  async hash(password: string): Promise<PasswordHash> {
    if (this.#turn.waiting >= WAITING_MAX) throw busy();
    return await this.#inTurn(() => hashPassword(password));
  }

  /**
   * Whether the password matches. Without a stored hash it never does, and takes as long.
   * @throws KvError KV_FORBIDDEN after too many failures, KV_OVERLOADED
   */
  async verify(login: PasswordLogin, stored = DECOY_HASH): Promise<boolean> {
    const nowMs = this.#clock.monotonicMs();
    const digest = createHmac('sha256', this.#digestKey)
      .update(`${stored.salt}:${login.user}:${login.password}`)
      .digest('base64');
    const network = networkOf(login.host);
    const source = `${login.user} ${network}`;
    const history = stored === DECOY_HASH ? this.#decoyAttempts : this.#attempts;
    const earlier = history.get(source);
    const attempts = earlier?.isForgotten(nowMs) === false ? earlier : new LoginAttempts(nowMs);
    if (!attempts.isSearch() && this.#verified.get(digest) === true) return true;
    // A client that repeats an outdated password must not use up the turns of its neighbours.
    if (attempts.isKnownWrong(digest)) return false;
    const running = this.#checks.get(digest);
    if (running !== undefined) return await running.matches;

    history.set(source, attempts);
    attempts.record(digest, { isWrong: false });
    this.#checkLimits(network, attempts.waitMs(nowMs));
    attempts.countCheck(nowMs);
    const matches = this.#inTurn(() => matchesPassword(login.password, stored));
    this.#checks.set(digest, { network, matches });
    if (await matches.finally(() => this.#checks.delete(digest))) {
      this.#verified.set(digest, true);
      history.delete(source);
      return true;
    }
    attempts.record(digest, { isWrong: true });
    return false;
  }

  #checkLimits(network: string, waitMs: number): void {
    if (waitMs > 0)
      throw new KvError(
        'KV_FORBIDDEN',
        `too many failed logins from this address: try again in ${Math.ceil(waitMs / 1000)}s`,
      );
    const own = [...this.#checks.values()].filter((check) => check.network === network);
    if (own.length >= CHECKS_PER_NETWORK || this.#turn.waiting >= WAITING_MAX) throw busy();
  }

  /** The length of the queue bounds the wait. */
  async #inTurn<T>(work: () => Promise<T>): Promise<T> {
    return await this.#turn.run(async () => {
      this.#hashes.inc();
      return await work();
    });
  }
}

function busy(): KvError {
  return new KvError('KV_OVERLOADED', 'the node is checking too many passwords: try again');
}
