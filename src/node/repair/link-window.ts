import { KvError } from '../../core/errors.js';
import { PACE } from '../../core/pace-limits.js';
import { REPAIR_LIMITS } from '../../core/repair/repair-limits.js';
import type { RepairReply, RepairRequestBody } from '../../core/repair/repair-messages.js';
import { repairReplyBytes, sentBytes } from '../../core/repair/repair-size.js';
import type { Clock } from '../../env/clock.js';
import { Semaphore } from '../../stdx/semaphore.js';
import type { RepairPartner } from './repair-partner.js';

type Call = RepairPartner['call'];
type Apply = Extract<RepairRequestBody, { readonly kind: 'apply' }>;

/** Cuts a request down to about `maxBytes`, and says how many bytes it is expected to move. */
type Fit = (maxBytes: number) => readonly [request: RepairRequestBody, bytes: number];

const WINDOW = REPAIR_LIMITS.window;
const MIN_BYTES = PACE.pages.minBytes;
const full = () => new KvError('KV_OVERLOADED', 'too many repairs are waiting for the network');

/**
 * Limits the records that this node's repairs have in flight over one link to what the link has
 * been seen to deliver in a short time. More would only wait in its buffers, delay other traffic,
 * and time out although they still cross.
 *
 * Nodes that share a link need not agree: each measures its own share, so together they fill the
 * same time. The pages that this node stores itself have a window too. A page keeps its room until
 * it is stored.
 */
export class LinkWindow {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #maxBytes: number;
  readonly #line = new Semaphore({ permits: 1, maxWaiting: WINDOW.maxWaiting });
  #windowBytes: number = WINDOW.firstBytes;
  #flyingBytes = 0;
  #flying = 0;
  #deliveredBytes = 0;
  /** The average size of the latest records. A reply holds one, however little was asked for. */
  #recordBytes: number = REPAIR_LIMITS.batchBytes;
  /** What a request takes without a queue. */
  #latencyMs: number | undefined;
  /** Wakes the first request in line. */
  #onRoom: (() => void) | undefined;

  constructor(clock: Pick<Clock, 'monotonicMs'>, maxBytes = Infinity) {
    this.#clock = clock;
    this.#maxBytes = maxBytes;
  }

  get requests(): number {
    return this.#flying + this.#line.waiting;
  }

  /** Resolves once the requests that now wait for room have got it. */
  drained(): Promise<void> {
    return this.#line.run(() => Promise.resolve(), full);
  }

  /** @param checkpoint throws if a request that has waited must not be sent any more */
  limit(partner: RepairPartner, checkpoint: () => void): RepairPartner {
    const send: Call = (request, timeoutMs) => {
      checkpoint();
      return partner.call(request, timeoutMs);
    };
    const call: Call = async (request) => {
      if (request.kind === 'apply' && request.copies.length > 0)
        return await this.#apply(send, request);
      if (request.kind === 'scan')
        return await this.#move(send, (maxBytes) => {
          const pageBytes = Math.min(request.pageBytes, maxBytes);
          return [{ ...request, pageBytes }, Math.max(pageBytes, this.#recordBytes)];
        });
      if (request.kind === 'fetch')
        return await this.#move(send, (maxBytes) => {
          const dataKeys = request.dataKeys.slice(0, Math.ceil(maxBytes / this.#recordBytes));
          return [{ kind: 'fetch', dataKeys }, dataKeys.length * this.#recordBytes];
        });
      const startMs = this.#clock.monotonicMs();
      const reply = await partner.call(request);
      this.#latencyMs ??= this.#clock.monotonicMs() - startMs;
      return reply;
    };
    return { ...partner, call };
  }

  /** Sends a batch in parts. It counts as forwarded only to the nodes that got every part. */
  async #apply(send: Call, whole: Apply): Promise<RepairReply> {
    for (let rest = whole; ;) {
      let count = 0;
      const reply = await this.#move(send, (maxBytes) => {
        count = countWithin(rest, maxBytes);
        const copies = rest.copies.slice(0, count);
        return [{ ...rest, copies }, sentBytes(copies)];
      });
      if (reply.kind !== 'applied' || count === rest.copies.length) return reply;
      rest = { ...rest, copies: rest.copies.slice(count), drops: [], forwardTo: reply.forwarded };
    }
  }

  async #move(send: Call, fit: Fit): Promise<RepairReply> {
    const [request, bytes] = await this.#line.run(() => this.#takeRoom(fit), full);
    const startMs = this.#clock.monotonicMs();
    const before = this.#deliveredBytes;
    // One record can be far larger than the window.
    const neededMs = Math.ceil((4 * this.#spanMs() * bytes) / this.#windowBytes);
    const timeoutMs = Math.min(WINDOW.requestMaxMs, Math.max(REPAIR_LIMITS.requestMs, neededMs));
    try {
      const reply = await send(request, timeoutMs);
      const tookMs = this.#clock.monotonicMs() - startMs;
      const moved = request.kind === 'apply' ? bytes : repairReplyBytes(reply);
      const records = recordsIn(request, reply);
      if (moved > 0 && records > 0) this.#recordBytes = Math.ceil(moved / records);
      this.#deliveredBytes += moved;
      // The smallest window causes no queue, so a delay that remains is the path's own.
      const isUnqueued = this.#windowBytes === MIN_BYTES && moved <= 2 * MIN_BYTES;
      this.#latencyMs = isUnqueued ? tookMs : Math.min(tookMs, this.#latencyMs ?? tookMs);
      this.#resize(this.#deliveredBytes - before, tookMs);
      return reply;
    } catch (error) {
      if (error instanceof KvError && error.code === 'KV_READ_TIMEOUT')
        this.#resize(this.#deliveredBytes - before, this.#clock.monotonicMs() - startMs);
      throw error;
    } finally {
      this.#flyingBytes -= bytes;
      this.#flying -= 1;
      this.#onRoom?.();
    }
  }

  /** Takes up to half of the free room. Each request in flight has a deadline, which bounds the wait. */
  async #takeRoom(fit: Fit): Promise<ReturnType<Fit>> {
    for (;;) {
      const freeBytes = this.#windowBytes - this.#flyingBytes;
      // A window at its maximum is not bound by the link, so whole pages wait for their room.
      const roomBytes = this.#windowBytes === this.#maxBytes ? this.#maxBytes : freeBytes;
      const [request, bytes] = fit(Math.max(MIN_BYTES, Math.floor(roomBytes / 2)));
      if (bytes <= freeBytes || this.#flyingBytes === 0) {
        this.#flyingBytes += bytes;
        this.#flying += 1;
        return [request, bytes];
      }
      await new Promise<void>((resolve) => (this.#onRoom = resolve));
    }
  }

  /** Follows the rate of all replies during one request. A prompt reply shows only a lower bound. */
  #resize(deliveredBytes: number, tookMs: number): void {
    const ratio = Math.min(WINDOW.growth, this.#spanMs() / tookMs);
    const keptBytes = ratio >= 1 ? this.#windowBytes : MIN_BYTES;
    const wantedBytes = Math.max(keptBytes, Math.floor(deliveredBytes * ratio));
    this.#windowBytes = Math.min(this.#maxBytes, wantedBytes);
  }

  /** The time for which the window keeps the link busy. */
  #spanMs(): number {
    return Math.min(WINDOW.spanMaxMs, WINDOW.queueMs + WINDOW.roundTrips * (this.#latencyMs ?? 0));
  }
}

/** Counts the leading records that fit, and at least one. */
function countWithin({ copies }: Apply, maxBytes: number): number {
  let bytes = 0;
  const over = copies.findIndex((copy) => (bytes += sentBytes([copy])) > maxBytes);
  return over < 0 ? copies.length : Math.max(1, over);
}

function recordsIn(request: RepairRequestBody, reply: RepairReply): number {
  if (request.kind === 'apply') return request.copies.length;
  if (reply.kind === 'fetched') return reply.records.length;
  return reply.kind === 'scanned' ? reply.copies.length : 1;
}
