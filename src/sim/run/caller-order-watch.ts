import { KvError } from '../../core/errors.js';
import { isWrite, type ClientRequest, type ClientResult } from '../../core/operations.js';
import type { Version } from '../../core/version/version.js';
import { utf8Decode } from '../../stdx/bytes.js';
import { NAMESPACE } from '../serial/serial-calls.js';
import type { Findings } from './findings.js';
import type { World } from './world.js';

/**
 * Checks that no serial write has an earlier time than one that its client had finished before
 * (`behind-own-history`). A restore cuts at a time, and could otherwise hold only the later write.
 */
export class CallerOrderWatch {
  readonly #name: string;
  readonly #world: World;
  readonly #findings: Findings;
  /** The latest time among the client's finished writes, and what that was when each call began. */
  #finishedMs = 0;
  readonly #floorsMs = new WeakMap<Version, number>();

  constructor(name: string, world: World, findings: Findings) {
    this.#name = name;
    this.#world = world;
    this.#findings = findings;
  }

  /** Returns a listener for the result of a serial write. */
  sent(request: ClientRequest): ((result: ClientResult | KvError) => void) | undefined {
    if (!isWrite(request) || request.namespace !== NAMESPACE || !request.version) return undefined;
    const floorMs = this.#floorsMs.getOrInsert(request.version, this.#finishedMs);
    const wasInReach = this.#isInReach(floorMs);
    return (result) => {
      if (result instanceof KvError || result.kind !== 'written') return;
      const { ms } = result.version;
      this.#finishedMs = Math.max(this.#finishedMs, ms);
      if (result.repeated === true || ms >= floorMs) return;
      if (!wasInReach || !this.#isInReach(floorMs)) {
        this.#findings.excuse('wrong-clocks');
        return;
      }
      const key = utf8Decode(request.key);
      const message = `a restore at ${ms} would hold the write of ${key} by ${this.#name}, but not its earlier write, whose version is ${floorMs - ms} ms later`;
      this.#findings.add('behind-own-history', message, { key });
    };
  }

  /** A node follows its callers only up to half the skew limit. */
  #isInReach(ms: number): boolean {
    const { clocks, cluster } = this.#world;
    return ms < clocks.lowestMs() + cluster.settings.clockSkewMaxMs / 2;
  }
}
