import { KvError } from '../../../core/errors.js';
import { BUDGET, PACE } from '../../../core/pace-limits.js';
import { REPAIR_LIMITS } from '../../../core/repair/repair-limits.js';
import { slotOf } from '../../../core/ring/token.js';
import { isAbove } from '../../../core/serial/paxos-rules.js';
import type {
  KeyValue,
  RangeRequest,
  Receipt,
  SerialReplyBody,
} from '../../../core/serial/serial-messages.js';
import {
  decodeHead,
  decodeReceipt,
  decodeStateKey,
  STATE_KIND,
  stateOfSlots,
  type PartitionAddress,
  type StateKey,
} from '../../../core/serial/state-format.js';
import { inTurn } from '../../../pacing/work-scheduler.js';
import { compareBytes } from '../../../stdx/bytes.js';
import type { ContextParts } from '../../services.js';
import type { Acceptor } from '../paxos/acceptor.js';
import type { BallotGate } from '../paxos/ballot-gate.js';
import type { Registers } from '../paxos/registers.js';
import type { ReceiptFilter } from '../receipts/receipt-filter.js';
import { isUserId } from '../receipts/receipts.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import type { StateStore } from '../paxos/state-store.js';

export interface RangeStateParts {
  readonly state: StateStore;
  readonly registers: Registers;
  readonly gate: BallotGate;
  readonly filter: ReceiptFilter;
  readonly acceptor: Acceptor;
  readonly isOwned: (address: PartitionAddress) => boolean;
}

/** The replica side of a handover: lists a range's Paxos state, and adopts that of other owners. */
export class RangeState {
  readonly #parts: RangeStateParts & ContextParts<'background' | 'metadata'>;

  constructor(parts: RangeStateParts & ContextParts<'background' | 'metadata'>) {
    this.#parts = parts;
  }

  /** @throws KvError */
  async handle(namespace: number, request: RangeRequest): Promise<SerialReplyBody> {
    if (request.kind === 'list-open') return await this.#listOpen(namespace, request);
    const { background, metadata } = this.#parts;
    const work = metadata.current()?.metadata.plan === undefined ? 'repair' : 'streaming';
    const maxWaitMs = REPAIR_LIMITS.requestMs * BUDGET.waitShare;
    return await inTurn(background, { work, maxWaitMs }, () => this.#copy(namespace, request));
  }

  async #copy(
    namespace: number,
    request: Exclude<RangeRequest, { kind: 'list-open' }>,
  ): Promise<SerialReplyBody> {
    if (request.kind === 'adopt') {
      await Promise.all(request.entries.map((entry) => this.#adopt(entry)));
      return { kind: 'done' };
    }
    const kind = request.kind === 'list-heads' ? STATE_KIND.head : STATE_KIND.receipt;
    const { entries, until } = await this.#parts.state.page(
      stateOfSlots(kind, namespace, request.run),
      request.after,
      this.#hasSmallPages() ? 1 / PACE.serialState.stepDivisor : 1,
    );
    if (kind === STATE_KIND.head) for (const entry of entries) await this.#checkHead(entry);
    return { kind: 'entries', entries, until };
  }

  /** Small pages would starve a handover between data centres. */
  #hasSmallPages(): boolean {
    const { background, metadata } = this.#parts;
    const members = metadata.current()?.metadata.members ?? [];
    return background?.isYielding === true && members.every(({ dc }) => dc === members[0]?.dc);
  }

  async #listOpen(
    namespace: number,
    { runs, fenceMs, after }: Extract<RangeRequest, { kind: 'list-open' }>,
  ): Promise<SerialReplyBody> {
    const { gate, state, registers } = this.#parts;
    if (fenceMs > 0) gate.fence(runs, fenceMs);
    // Accepts that were admitted earlier are durable, and visible, once this write is.
    await state.write({ operations: [], priority: 'live' });
    const partitions: Uint8Array[] = [];
    for (const { address } of registers.unfinished()) {
      const slot = slotOf(address.token);
      if (
        address.namespace !== namespace ||
        !runs.some(({ from, to }) => from <= slot && slot < to)
      )
        continue;
      if (after === undefined || compareBytes(address.partition, after) > 0)
        partitions.push(address.partition);
    }
    return {
      kind: 'open',
      partitions: partitions.sort(compareBytes).slice(0, SERIAL_LIMITS.pageEntries),
      lostBelowMs: gate.lostBelowMs(),
    };
  }

  /** Loading a corrupt head marks its partition as unsettled, so the next attempt replaces it. */
  async #checkHead({ key, value }: KeyValue): Promise<void> {
    const { registers, acceptor, isOwned } = this.#parts;
    const address = decodeHead(key, value) === undefined ? decodeStateKey(key) : undefined;
    if (address === undefined || !isOwned(address)) return;
    const register = registers.of(address);
    await register.withMutex(async () => await acceptor.load(register));
    throw new KvError('KV_CORRUPT', 'the Paxos state of a partition is unreadable');
  }

  async #adopt({ key, value }: KeyValue): Promise<void> {
    const { registers, acceptor, state, isOwned } = this.#parts;
    const address = decodeStateKey(key);
    if (address === undefined || !isOwned(address))
      throw new KvError('KV_EPOCH_CHANGED', 'this node does not own the range');
    const head = address.kind === STATE_KIND.head ? decodeHead(key, value) : undefined;
    if (head !== undefined) {
      const register = registers.of(address);
      await register.withMutex(() => acceptor.adopt(register, head));
      return;
    }
    const receipt = address.kind === STATE_KIND.receipt ? decodeReceipt(key, value) : undefined;
    if (receipt === undefined)
      throw new KvError('KV_CORRUPT', 'received Paxos state failed its checksum');
    this.#parts.filter.note(receipt.id);
    await putReceipt({ registers, state }, address, {
      entry: { key, value },
      replaces: (held) => isAbove(receipt.version, held?.version),
    });
  }
}

/**
 * Stores a receipt outside a commit. A commit may reuse a user's id at any time, so that takes the
 * register's mutex and checks `replaces`. Any other id only ever has one receipt.
 */
export async function putReceipt(
  { registers, state }: Pick<RangeStateParts, 'registers' | 'state'>,
  address: StateKey,
  {
    entry: { key, value },
    replaces,
  }: { readonly entry: KeyValue; readonly replaces: (held: Receipt | undefined) => boolean },
): Promise<void> {
  // The write has live priority, so that it cannot overtake a commit that has declared the same key
  // as new.
  const write = (): Promise<void> =>
    state.write({ operations: [{ type: 'put', key, value }], priority: 'live' });
  if (!isUserId(address.id)) {
    await write();
    return;
  }
  await registers.of(address).withMutex(async () => {
    const held = await state.get(key);
    if (replaces(held instanceof Uint8Array ? decodeReceipt(key, held) : undefined)) await write();
  });
}
