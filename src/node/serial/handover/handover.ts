import { expected, KvError } from '../../../core/errors.js';
import type { DataReply } from '../../../core/messages.js';
import type { NodeId } from '../../../core/metadata/cluster-metadata.js';
import { REPAIR_LIMITS } from '../../../core/repair/repair-limits.js';
import type { SlotRun } from '../../../core/repair/slot-map.js';
import { ballotAt, isAbove, isSame } from '../../../core/serial/paxos-rules.js';
import type {
  KeyValue,
  RangeRequest,
  SerialReplyBody,
} from '../../../core/serial/serial-messages.js';
import {
  decodeHead,
  decodeReceipt,
  decodeStateKey,
  encodeReceipt,
  STATE_KIND,
  stateKey,
  type Head,
} from '../../../core/serial/state-format.js';
import { LEAD_RATE } from '../../../core/version/version-time.js';
import type { Version } from '../../../core/version/version.js';
import { assert } from '../../../stdx/assert.js';
import { eachAtOnce } from '../../../stdx/at-once.js';
import { byteText } from '../../../stdx/byte-text.js';
import { compareBytes } from '../../../stdx/bytes.js';
import { observeReply, type OperationContext } from '../../routing/operation-context.js';
import { keptBy, removableBeforeMs, type ReceiptClock } from '../receipts/receipts.js';
import { noteOf } from '../paxos/round.js';
import type { SerialCoordinator } from '../serial-coordinator.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import type { HandoverScope, StateHandover } from './state-handover.js';

export interface HandoverParts {
  readonly context: OperationContext;
  readonly clock: ReceiptClock;
  readonly coordinator: Pick<SerialCoordinator, 'settle' | 'carry' | 'endIntents'>;
}

type ListingKind = 'list-heads' | 'list-receipts';

/** The best copy of a state key (a head by ballot, a receipt by version), and the partners that already have it. */
interface HighestCopy {
  readonly entry: KeyValue;
  readonly rank: Version;
  readonly holders: Set<NodeId>;
}

/** Lists nothing. Its reply carries the partner's clock and the bound on its lost ballots. */
const PROBE = { kind: 'list-open', runs: [], fenceMs: 0, after: undefined } as const;
const NO_KEY = new Uint8Array(0);

/** Carries a range's Paxos state through a repair that moves, restores or purges it. See SERIAL.md. */
export class Handover implements StateHandover {
  readonly #parts: HandoverParts;
  readonly #scope: HandoverScope;
  /** Whether `copyState` has work: the range is moving, or is being restored after a loss. */
  #isCopied = false;

  constructor(parts: HandoverParts, scope: HandoverScope) {
    this.#parts = parts;
    this.#scope = scope;
  }

  async finishOpen(lostPlaces: readonly number[]): Promise<boolean> {
    const { partners, isTransfer, isPurge, isWhole } = this.#scope;
    const lost = lostPlaces.map((place) => partners[place]!);
    const isRecovery = isWhole && lost.length > 0;
    this.#isCopied = isTransfer || isRecovery;
    if (!this.#isCopied && !isPurge) return true;
    const lostMs = isRecovery ? await this.#waitOutLostBallots(lost) : 0;
    const fenceMs = Math.max(lostMs, isTransfer ? await this.#fetchFenceMs() : 0);
    // Every owner lists a hot partition. It is settled once, after all of them have their fence.
    const open = new Map<string, Uint8Array>();
    for (const nodeId of partners)
      for await (const partitions of this.#listOpenOn(nodeId, fenceMs))
        for (const partition of partitions)
          open.set(byteText(partition), new Uint8Array(partition));
    let mayPurge = true;
    await eachAtOnce([...open.values()], SERIAL_LIMITS.settlesAtOnce, async (partition) => {
      // An intent's records may get a version below the watermark. Ending it needs intact quorums,
      // which may be waiting for this repair.
      if (isPurge && mayPurge && !(await this.#endIntents(partition))) mayPurge = false;
      await this.#settleOrCarry(partition);
    });
    return mayPurge;
  }

  async #endIntents(partition: Uint8Array): Promise<boolean> {
    const ending = this.#parts.coordinator.endIntents(this.#scope.namespace, partition);
    return (await ending.catch(expected)) === undefined;
  }

  async #settleOrCarry(partition: Uint8Array): Promise<void> {
    const { coordinator } = this.#parts;
    const { namespace, isTransfer, isWhole } = this.#scope;
    const error = await coordinator.settle(namespace, partition).catch(expected);
    if (error === undefined) return;
    // Half of the old owners are enough to move a range, but not to decide.
    if (isTransfer && !isWhole) await coordinator.carry(namespace, partition);
    else throw error;
  }

  async copyState(): Promise<void> {
    if (!this.#isCopied) return;
    // Copy receipts last: adopting a head writes the receipts in it, which may since have been
    // replaced.
    await this.copy('list-heads');
    await this.copy('list-receipts');
  }

  /** Gives every partner the highest copy of each head or receipt. @throws KvError */
  async copy(kind: ListingKind): Promise<void> {
    for (const run of this.#scope.runs) {
      let after: Uint8Array | undefined;
      do after = await this.#copyPage(kind, run, after);
      while (after !== undefined);
    }
  }

  /** Waits until every forgotten ballot is in the past, so that fencing them moves no clock. */
  async #waitOutLostBallots(lost: readonly NodeId[]): Promise<number> {
    const replies = await Promise.all(lost.map((nodeId) => this.#send(nodeId, PROBE, 'open')));
    const fenceMs = Math.max(...replies.map(({ lostBelowMs }) => lostBelowMs));
    const { hlc } = this.#parts.context;
    const waitMs = (fenceMs - hlc.versionMs()) / (hlc.leadMs() > 0 ? LEAD_RATE : 1);
    if (waitMs > SERIAL_LIMITS.lostBallotsMs)
      throw new KvError(
        'KV_NOT_READY',
        'an owner lost data, and must wait before it votes on serial writes again',
      );
    await this.#scope.pause(waitMs);
    return fenceMs;
  }

  /**
   * Returns a time above every ballot that the partners have promised, taken from their clocks. An
   * absent owner may hold a vote under any of those ballots, and without a fence above them that
   * vote could override a later decision.
   */
  async #fetchFenceMs(): Promise<number> {
    await Promise.all(this.#scope.partners.map((nodeId) => this.#send(nodeId, PROBE, 'open')));
    return this.#parts.context.hlc.read().ms + 1;
  }

  async *#listOpenOn(nodeId: NodeId, fenceMs: number): AsyncGenerator<readonly Uint8Array[]> {
    let after: Uint8Array | undefined;
    do {
      const request = { kind: 'list-open', runs: this.#scope.runs, fenceMs, after } as const;
      const { partitions } = await this.#send(nodeId, request, 'open');
      yield partitions;
      after = partitions.at(-1);
    } while (after !== undefined);
  }

  /** Copies up to the lowest key at which any partner's page ends, and returns that key. */
  async #copyPage(
    kind: ListingKind,
    run: SlotRun,
    after: Uint8Array | undefined,
  ): Promise<Uint8Array | undefined> {
    const { partners, pace } = this.#scope;
    const pages = await Promise.all(
      partners.map((nodeId) => this.#send(nodeId, { kind, run, after }, 'entries')),
    );
    const [until] = pages
      .flatMap((page) => (page.until === undefined ? [] : [page.until]))
      .sort(compareBytes);
    const best = new Map<string, HighestCopy>();
    let bytes = 0;
    for (const [place, { entries }] of pages.entries())
      for (const entry of entries) {
        if (until !== undefined && compareBytes(entry.key, until) > 0) break;
        bytes += entry.key.length + entry.value.length;
        const head = kind === 'list-heads' ? decodeHead(entry.key, entry.value) : undefined;
        if (head !== undefined) this.#addKept(best, entry.key, head);
        // A corrupt copy ranks lowest. If there is no other, the receivers reject it.
        const rank =
          (kind === 'list-heads' ? head?.ballot : decodeReceipt(entry.key, entry.value)?.version) ??
          ballotAt(0);
        const name = byteText(entry.key);
        const known = best.get(name);
        if (isAbove(rank, known?.rank))
          best.set(name, { entry, rank, holders: new Set([partners[place]!]) });
        else if (isSame(rank, known?.rank)) known?.holders.add(partners[place]!);
      }
    await Promise.all(
      partners.map(async (nodeId) => {
        const missing = [...best.values()]
          .filter(({ holders }) => !holders.has(nodeId))
          .map(({ entry }) => entry);
        while (missing.length > 0)
          await this.#send(
            nodeId,
            { kind: 'adopt', entries: missing.splice(0, SERIAL_LIMITS.pageEntries) },
            'done',
          );
      }),
    );
    if (bytes > 0) await pace(bytes / partners.length);
    return until;
  }

  /** Adds the receipts that only a head stores, because no partner may adopt that head. */
  #addKept(best: Map<string, HighestCopy>, headKey: Uint8Array, head: Head): void {
    const address = decodeStateKey(headKey);
    assert(address !== undefined, 'an intact head has a state key');
    for (const receipt of keptBy(head)) {
      if (receipt.untilMs < removableBeforeMs(this.#parts.clock, receipt.id)) continue;
      const key = stateKey(STATE_KIND.receipt, address, receipt.id);
      const entry = { key, value: encodeReceipt(key, receipt) };
      best.set(byteText(key), { entry, rank: receipt.version, holders: new Set() });
    }
  }

  async #send<K extends SerialReplyBody['kind']>(
    nodeId: NodeId,
    body: RangeRequest,
    kind: K,
  ): Promise<Extract<SerialReplyBody, { kind: K }>> {
    const { router } = this.#parts.context;
    const { epoch, namespace, checkpoint } = this.#scope;
    checkpoint();
    const request = { kind: 'serial', epoch, namespace, key: NO_KEY, body } as const;
    const reply = await new Promise<DataReply>((done) => {
      router.send(nodeId, { request, remainingMs: REPAIR_LIMITS.requestMs }, done);
    });
    observeReply(this.#parts.context, reply);
    // The cast is safe because `kind` discriminates the union.
    if (reply.kind === 'serial' && reply.body.kind === kind)
      return reply.body as Extract<SerialReplyBody, { kind: K }>;
    throw new KvError(
      reply.kind === 'fenced' ? 'KV_EPOCH_CHANGED' : 'KV_UNAVAILABLE',
      `${router.nameOf(nodeId)} could not hand over its Paxos state (${noteOf(reply)})`,
    );
  }
}
