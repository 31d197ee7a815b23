import { expected } from '../core/errors.js';
import type { TimesAhead } from '../core/messages.js';
import { leadText } from '../core/version/version-time.js';
import type { EventSink } from '../core/views/event-views.js';
import type { NodeEnv } from '../env/env.js';
import { writeSystemKeys } from './background-store.js';
import type { ExpiryClock } from './expiry-clock.js';
import type { DurableHlc } from './hlc-service.js';
import { encodeLeadMark, LEAD_MARK_MS } from './lead-mark.js';
import type { Store } from './store.js';
import { LEAD_KEY } from './system-keys.js';

interface ClockLeadParts {
  readonly env: Pick<NodeEnv, 'clock' | 'log' | 'metrics'>;
  readonly events: EventSink;
  readonly hlc: DurableHlc;
  readonly expiry: ExpiryClock;
  readonly store: Pick<Store, 'writeSystem'>;
}

/**
 * After the clocks are set back, versions and expiry watermarks stay ahead of them. This class tells
 * the peers and the operator about that lead, and stores it for a restart and for a restore.
 */
export class ClockLead {
  readonly #parts: ClockLeadParts;
  #isLeading = false;
  #isStoring = false;
  #markedMs = 0;

  constructor(parts: ClockLeadParts) {
    this.#parts = parts;
    parts.env.metrics.gaugeFrom(
      {
        name: 'kv_node_version_lead_seconds',
        help: 'How far versions are ahead of the clock after the clocks were set back.',
      },
      () => parts.hlc.leadMs() / 1000,
    );
  }

  /** Returns the times that are ahead of the wall clock, for gossip. Normally there are none. */
  ahead(): TimesAhead | undefined {
    const { env, hlc, expiry } = this.#parts;
    const wallMs = env.clock.wallMs();
    const ifAhead = (ms: number): number => (ms > wallMs ? ms : 0);
    const versionMs = hlc.leadMs() > 0 ? hlc.versionMs() : 0;
    const expiredMs = ifAhead(expiry.highestMs());
    const formerExpiredMs = ifAhead(expiry.formerMs());
    if (versionMs + expiredMs + formerExpiredMs === 0) return undefined;
    return { versionMs, expiredMs, formerExpiredMs };
  }

  /** Adopts a peer's lead, so that a new write here is newer than that peer's earlier writes. */
  follow({ versionMs, expiredMs, formerExpiredMs }: TimesAhead): void {
    const { hlc, expiry } = this.#parts;
    expiry.observe(expiredMs);
    expiry.observeFormer(formerExpiredMs);
    hlc.follow(versionMs);
  }

  tick(): void {
    const leadMs = this.#parts.hlc.leadMs();
    const isLeading = leadMs > 0;
    if (isLeading !== this.#isLeading)
      this.#parts.events.emit(
        isLeading
          ? { kind: 'clock', severity: 'warn', message: leadText(leadMs) }
          : { kind: 'clock', severity: 'info', message: 'versions follow the clock again' },
      );
    this.#isLeading = isLeading;
    if (!this.#isStoring) void this.#storeLead();
  }

  async #storeLead(): Promise<void> {
    const { env, expiry } = this.#parts;
    this.#isStoring = true;
    try {
      await expiry.lowerWatermark();
      if (this.#isLeading) await this.#writeLeadMark();
    } catch (error) {
      env.log.debug('could not store that the clocks went back; will retry', {
        error: expected(error),
      });
    }
    this.#isStoring = false;
  }

  async #writeLeadMark(): Promise<void> {
    const { hlc, store } = this.#parts;
    const wallMs = hlc.ownMs();
    if (Math.abs(wallMs - this.#markedMs) < LEAD_MARK_MS) return;
    const value = encodeLeadMark({ wallMs, versionMs: hlc.versionMs() });
    const operations = [{ type: 'put', key: LEAD_KEY, value }] as const;
    const outcome = await writeSystemKeys(store, { operations, priority: 'live' });
    if (outcome.kind === 'failed') throw outcome.error;
    if (outcome.kind === 'written') this.#markedMs = wallMs;
  }
}
