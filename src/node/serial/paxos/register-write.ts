import type {
  OpenProposal,
  Proposal,
  Receipt,
  Vote,
} from '../../../core/serial/serial-messages.js';
import {
  encodeHead,
  encodeOpen,
  encodePending,
  encodeReceipt,
  recordOffsets,
  STATE_KIND,
  stateKey,
  type Head,
} from '../../../core/serial/state-format.js';
import { versionOfRecord } from '../../../core/version/record-codec.js';
import type { BatchOperation } from '../../../env/storage.js';
import { assert } from '../../../stdx/assert.js';
import { readU32be } from '../../../stdx/bytes.js';
import type { DecidedRecord, SystemWrite } from '../../../store/api/access.js';
import type { Register } from './registers.js';
import type { ReceiptFilter } from '../receipts/receipt-filter.js';
import {
  isUserId,
  NO_RECEIPTS,
  removableBeforeMs,
  timeOfId,
  type ReceiptClock,
} from '../receipts/receipts.js';
import { SERIAL_LIMITS } from '../serial-limits.js';
import { verifyRecords } from './state-store.js';

export interface RegisterWriteParts extends ReceiptClock {
  readonly filter: ReceiptFilter;
}

/** One atomic change of a partition's stored state. Build and submit it while holding the register's mutex. */
export class RegisterWrite implements SystemWrite {
  readonly priority = 'live';
  readonly operations: BatchOperation[] = [];
  records: readonly DecidedRecord[] | undefined = undefined;
  /** The head's lock table after this write. */
  lockTable: Uint8Array | undefined;
  readonly #parts: RegisterWriteParts;
  readonly #register: Register;
  /** The receipts that the head keeps after this write. */
  #kept: readonly Receipt[] | undefined;
  #isRewritten = false;
  #openRecords: readonly DecidedRecord[] | undefined;

  constructor(parts: RegisterWriteParts, register: Register) {
    assert(register.kept !== undefined, 'a replica reads its head before it changes its state');
    this.#parts = parts;
    this.#register = register;
    this.#kept = register.kept;
    this.lockTable = register.lockTable;
  }

  /**
   * Adds a decision's records, head and receipts. The head keeps the receipts of a partition that is
   * rarely written, because it will probably outlive them.
   * @throws KvError KV_CORRUPT
   */
  commit(vote: Vote, proposal: Proposal, { isFollowed = false }): void {
    const { address, head, open, openRecords } = this.#register;
    const { receipts, lockTable } = proposal;
    const known = proposal.records === open?.proposal.records ? openRecords : undefined;
    const records = known ?? verifyRecords(address, proposal.records);
    this.records = this.records === undefined ? records : [...this.records, ...records];
    this.#isRewritten ||=
      isFollowed ||
      (head !== undefined && head.ballot.ms + SERIAL_LIMITS.retryMs > vote.version.ms);
    const written = proposal.records.map(({ key, value }) => ({
      key,
      version: versionOfRecord(value),
    }));
    const mayKeep = ({ id }: Receipt): boolean =>
      isUserId(id) || timeOfId(id) <= vote.version.ms + SERIAL_LIMITS.keptLeadMs;
    const keepsReceipts = !this.#isRewritten && receipts.every(mayKeep);
    const { ballot, version } = vote;
    this.#putHead({ ballot, version, receipts, written, keepsReceipts, lockTable });
  }

  /** Adds the head of another owner, whose records this replica has. */
  adopt({ ballot, version }: Vote, { receipts, written, lockTable }: Head): void {
    this.#putHead({ ballot, version, receipts, written, keepsReceipts: false, lockTable });
  }

  removeHead(): void {
    this.#storeKept();
    this.operations.push({ type: 'del', key: stateKey(STATE_KIND.head, this.#register.address) });
  }

  /** Replaces or removes the open proposal. @throws KvError KV_CORRUPT */
  setOpen(open: OpenProposal | undefined): void {
    const { address } = this.#register;
    const key = stateKey(STATE_KIND.open, address);
    if (open === undefined) {
      this.operations.push({ type: 'del', key });
      return;
    }
    const records = verifyRecords(address, open.proposal.records);
    const value = encodeOpen(key, open);
    this.operations.push({ type: 'put', key, value });
    const checksum = readU32be(value, value.length - 4);
    const offsets = recordOffsets(open.proposal, value);
    this.#openRecords = records.map(({ dataKey, record }, at) => ({
      dataKey,
      record,
      within: { key, checksum, offset: offsets[at]! },
    }));
  }

  /** Call it when the write is durable, and the register has its new votes. */
  applied(): void {
    this.#register.kept = this.#kept;
    if (this.#openRecords !== undefined) this.#register.openRecords = this.#openRecords;
  }

  #putHead(head: Head): void {
    const key = stateKey(STATE_KIND.head, this.#register.address);
    this.#storeKept();
    this.operations.push({ type: 'put', key, value: encodeHead(key, head) });
    if ((head.lockTable === undefined) !== (this.lockTable === undefined)) this.#markPending(head);
    this.lockTable = head.lockTable;
    for (const receipt of head.receipts)
      // A user's id outlives its head. Kept receipts are read again, which saves their memory.
      if (head.keepsReceipts === true && !isUserId(receipt.id)) this.#kept = undefined;
      else this.#putReceipt(receipt);
  }

  /** Lets the next start find the heads with a lock table without reading the others. */
  #markPending({ lockTable }: Head): void {
    const key = stateKey(STATE_KIND.pending, this.#register.address);
    this.operations.push(
      lockTable === undefined
        ? { type: 'del', key }
        : { type: 'put', key, value: encodePending(key) },
    );
  }

  #storeKept(): void {
    assert(this.#kept !== undefined, 'only the last head of a write keeps receipts');
    for (const receipt of this.#kept)
      if (receipt.untilMs >= removableBeforeMs(this.#parts, receipt.id)) this.#putReceipt(receipt);
    this.#kept = NO_RECEIPTS;
  }

  #putReceipt(receipt: Receipt): void {
    const { filter } = this.#parts;
    const key = stateKey(STATE_KIND.receipt, this.#register.address, receipt.id);
    const isNew = filter.isAbsent(receipt.id);
    this.operations.push({ type: 'put', key, value: encodeReceipt(key, receipt), isNew });
    filter.noteWritten(receipt.id);
  }
}
