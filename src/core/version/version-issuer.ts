import { readU32be } from '../../stdx/bytes.js';
import { DEFAULT_SETTINGS } from '../settings.js';
import { Hlc } from './hlc.js';
import { LEAD_RATE } from './version-time.js';
import { compareStamps, type Stamp, type Version } from './version.js';

/**
 * The speed at which an issuer follows version time while that leads the wall clock. It is slightly
 * below the nodes' speed, so that an issuer that got ahead of them falls back.
 */
const FOLLOW_RATE = 0.98 * LEAD_RATE;

/**
 * Issues the versions of a client, a router or a node's Redis listener. Each is unique, and above
 * every version that the cluster has shown to its issuer.
 *
 * A hybrid logical clock never goes back, so after a wall clock that was an hour ahead is corrected,
 * nodes would refuse its versions for an hour. The issuer then drops the time that only it has
 * seen, and continues as a new writer.
 */
export class VersionIssuer {
  readonly #writerHi: number;
  #writerLo: number;
  #observed: Stamp = { ms: 0, logical: 0 };
  #hlc = new Hlc(this.#observed);
  #issuedMs = 0;
  #wallMs = 0;
  #followedMs = 0;

  /** @param writer eight random bytes */
  constructor(writer: Uint8Array) {
    this.#writerHi = readU32be(writer, 0);
    this.#writerLo = readU32be(writer, 4);
  }

  /**
   * Issues the next version. If the last one is further ahead of both the wall clock and the
   * cluster than nodes allow, the issuer goes back to the cluster's time under a new writer id, so
   * that it repeats no version.
   */
  issue(wallMs: number): Version {
    if (this.#issuedMs - Math.max(wallMs, this.#observed.ms) > DEFAULT_SETTINGS.clockSkewMaxMs) {
      this.#hlc = new Hlc(this.#observed);
      this.#writerLo = (this.#writerLo + 1) >>> 0;
    }
    const { ms, logical } = this.#hlc.issue(this.#advanceTime(wallMs));
    this.#issuedMs = ms;
    return { ms, logical, writerHi: this.#writerHi, writerLo: this.#writerLo };
  }

  /** Takes note of a version that a node has returned or acknowledged. */
  observe(version: Stamp): void {
    if (compareStamps(version, this.#observed) <= 0) return;
    this.#observed = { ms: version.ms, logical: version.logical };
    this.#hlc.observe(version);
  }

  /**
   * Returns the time for the next version. Normally that is the wall time. While the cluster's
   * versions lead it by more than the allowed skew, this estimates their time from the last one
   * observed, so that writes need no restamp.
   */
  #advanceTime(wallMs: number): number {
    const { clockSkewMaxMs } = DEFAULT_SETTINGS;
    const { ms } = this.#observed;
    const passedMs = this.#followedMs === 0 ? 0 : Math.max(0, wallMs - this.#wallMs);
    const pacedMs = Math.min(this.#followedMs + passedMs * FOLLOW_RATE, ms + clockSkewMaxMs / 2);
    this.#wallMs = wallMs;
    this.#followedMs = ms - wallMs > clockSkewMaxMs ? Math.max(ms, pacedMs) : 0;
    return Math.max(wallMs, Math.floor(this.#followedMs));
  }
}
