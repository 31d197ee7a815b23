import { MalformedFields, type FieldReader, type FieldWriter } from '../../core/fields.js';
import { readReceipts, writeReceipts } from '../../core/serial/entry-fields.js';
import {
  readHolder,
  readIntentNames,
  readOutcome,
  readReport,
  writeHolder,
  writeIntentNames,
  writeOutcome,
  writeReport,
} from '../../core/serial/lock-table.js';
import { readReceipt, writeReceipt } from '../../core/serial/receipt.js';
import type { CallIdentity, Part, Step, StepOf, StepResult } from '../../core/serial/steps.js';
import type { PartitionSnapshot } from '../../core/snapshot.js';
import { utf8Decode, utf8Encode } from '../../stdx/bytes.js';
import {
  decodeSnapshot,
  decodeTransaction,
  encodeSnapshot,
  encodeTransaction,
} from './mode-message.js';

/** The position of a kind is its tag on the wire. */
const STEP_KINDS = [
  'intend',
  'decide',
  'abort',
  'resolve',
  'forget',
  'lockTable',
  'claim',
] as const;
const RESULT_KINDS = [
  'held',
  'ended',
  'repeated',
  'aborted',
  'lockTable',
  'done',
  'claimed',
  'declined',
] as const;
/** Added to the tag of a loan, of its result, and of a `decide` that borrows. Their further fields come first. */
const WITH_LOAN = 0x80;
/** Added to the tag of a result whose decision may be amended. */
const AMENDABLE = 0x40;
/** The flags of the step `intend`. */
const INTEND = { mayWound: 1, mayDecline: 2, isShared: 4 } as const;
/** The flags of a part. */
const PART = { keysOnly: 1, hasClaimedId: 2, isOptimistic: 4 } as const;

export function writeStep(fields: FieldWriter, step: Step): FieldWriter {
  const tag = STEP_KINDS.indexOf(step.kind);
  if (step.kind === 'intend' && step.loanIds !== undefined)
    fields.u8(tag + WITH_LOAN).list(step.loanIds, (id) => fields.bytes(id));
  else if (step.kind === 'decide' && step.borrowed !== undefined)
    fields
      .u8(tag + WITH_LOAN)
      .list(step.borrowed, ({ partition, part }) => writePart(fields.bytes(partition), part));
  else fields.u8(tag);
  switch (step.kind) {
    case 'intend':
      return writePart(writeHolder(fields, step), step.part).u8(
        (step.mayWound ? INTEND.mayWound : 0) +
          (step.mayDecline === true ? INTEND.mayDecline : 0) +
          (step.isShared === true ? INTEND.isShared : 0),
      );
    case 'decide':
      writePart(fields.version(step.attempt).version(step.age), step.part);
      writeIntentNames(writeReport(fields, step.report), step.intents).version(step.above);
      return writeCall(fields, step.call).u8(Number(step.hasWrites)).u8(Number(step.isAddition));
    case 'abort':
    case 'forget':
      return fields.version(step.attempt);
    case 'resolve':
      fields.version(step.attempt).optional(step.version, (one) => fields.version(one));
      return fields.optional(step.outcome, (one) => writeOutcome(fields, one)).version(step.above);
    case 'lockTable':
      return fields;
    case 'claim':
      return fields.bytes(step.id).bytes(step.anchor).u8(Number(step.mayFree));
  }
}

/** @throws MalformedFields, BadFrame */
export function readStep(fields: FieldReader): Step {
  const tag = fields.u8();
  const kind = STEP_KINDS[tag % WITH_LOAN];
  const ifLoan = <T>(read: () => T): T[] | undefined =>
    tag < WITH_LOAN ? undefined : fields.list(read);
  if (kind === undefined) throw new MalformedFields('an unknown step');
  switch (kind) {
    case 'intend':
      return {
        kind,
        loanIds: ifLoan(() => fields.bytes()),
        ...readHolder(fields),
        part: readPart(fields),
        ...intendFlagsOf(fields.u8()),
      };
    case 'decide':
      return {
        kind,
        borrowed: ifLoan(() => ({ partition: fields.bytes(), part: readPart(fields) })),
        attempt: fields.version(),
        age: fields.version(),
        part: readPart(fields),
        report: readReport(fields),
        intents: readIntentNames(fields),
        above: fields.version(),
        call: readCall(fields),
        hasWrites: fields.u8() !== 0,
        isAddition: fields.u8() !== 0,
      };
    case 'abort':
    case 'forget':
      return { kind, attempt: fields.version() };
    case 'resolve':
      return {
        kind,
        attempt: fields.version(),
        version: fields.optional(() => fields.version()),
        outcome: fields.optional(() => readOutcome(fields)),
        above: fields.version(),
      };
    case 'lockTable':
      return { kind };
    case 'claim':
      return { kind, id: fields.bytes(), anchor: fields.bytes(), mayFree: fields.u8() !== 0 };
  }
}

function intendFlagsOf(
  flags: number,
): Pick<StepOf<'intend'>, 'mayWound' | 'mayDecline' | 'isShared'> {
  const mayDecline = (flags & INTEND.mayDecline) === 0 ? undefined : true;
  const isShared = (flags & INTEND.isShared) === 0 ? undefined : true;
  return { mayWound: (flags & INTEND.mayWound) !== 0, mayDecline, isShared };
}

function writePart(fields: FieldWriter, part: Part): FieldWriter {
  fields.bytes(encodeTransaction(part)).list(part.ranks, (rank) => fields.u16(rank));
  const { keysOnly, claimedId, isOptimistic } = part;
  const flags =
    (keysOnly ? PART.keysOnly : 0) +
    (claimedId === undefined ? 0 : PART.hasClaimedId) +
    (isOptimistic === true ? PART.isOptimistic : 0);
  fields.list(part.reads, (key) => fields.bytes(key)).u8(flags);
  if (claimedId !== undefined) fields.bytes(claimedId);
  writeCall(fields, part.call).optional(part.fromMs, (ms) => fields.u48(ms));
  return fields.u48(part.passedMs);
}

function readPart(fields: FieldReader): Part {
  const { conditions, writes, turn } = decodeTransaction(fields.bytes());
  const ranks = fields.list(() => fields.u16());
  const reads = fields.list(() => fields.bytes());
  const flags = fields.u8();
  return {
    conditions,
    writes,
    turn,
    ranks,
    reads,
    keysOnly: (flags & PART.keysOnly) !== 0,
    isOptimistic: (flags & PART.isOptimistic) === 0 ? undefined : true,
    claimedId: (flags & PART.hasClaimedId) === 0 ? undefined : fields.bytes(),
    call: readCall(fields),
    fromMs: fields.optional(() => fields.u48()),
    passedMs: fields.u48(),
  };
}

function writeCall(fields: FieldWriter, given: CallIdentity | undefined): FieldWriter {
  return fields.optional(given, ({ id, hash, firstVersion, isRetry, isFunction }) =>
    fields
      .bytes(id)
      .u32(hash.hi)
      .u32(hash.lo)
      .version(firstVersion)
      .u8(Number(isRetry))
      .u8(Number(isFunction)),
  );
}

function readCall(fields: FieldReader): CallIdentity | undefined {
  return fields.optional(() => ({
    id: fields.bytes(),
    hash: { hi: fields.u32(), lo: fields.u32() },
    firstVersion: fields.version(),
    isRetry: fields.u8() !== 0,
    isFunction: fields.u8() !== 0,
  }));
}

export function writeStepResult(fields: FieldWriter, result: StepResult): FieldWriter {
  const snapshot = (one: PartitionSnapshot): FieldWriter => fields.bytes(encodeSnapshot(one));
  const name = (one: string): FieldWriter => fields.bytes(utf8Encode(one));
  const flag = 'isAmendable' in result && result.isAmendable === true ? AMENDABLE : 0;
  const tag = RESULT_KINDS.indexOf(result.kind) + flag;
  if (result.kind === 'held' && result.receipts !== undefined)
    writeReceipts(fields.u8(tag + WITH_LOAN), result.receipts);
  else fields.u8(tag);
  switch (result.kind) {
    case 'held':
      writeReport(fields.version(result.version), result.report);
      return fields.optional(result.snapshot, snapshot);
    case 'ended':
      return writeReceipt(fields.bytes(result.receipt.id), result.receipt)
        .optional(result.outcome, (one) => writeOutcome(fields, one))
        .optional(result.snapshot, snapshot)
        .list(result.acks, name);
    case 'repeated':
      return writeReceipt(fields.bytes(result.receipt.id), result.receipt).list(result.acks, name);
    case 'aborted':
      return fields.u48(result.passedMs);
    case 'lockTable':
      return fields.optional(result.lockTable, (one) => fields.bytes(one));
    case 'declined':
      return fields.optional(result.borrower, (one) => fields.bytes(one));
    case 'done':
      return fields;
    case 'claimed':
      return fields.bytes(result.anchor);
  }
}

/** @throws MalformedFields, BadFrame */
export function readStepResult(fields: FieldReader): StepResult {
  const snapshot = (): PartitionSnapshot => decodeSnapshot(fields.bytes());
  const name = (): string => utf8Decode(fields.bytes());
  const tag = fields.u8();
  const kind = RESULT_KINDS[tag % AMENDABLE];
  const isAmendable = tag & AMENDABLE ? true : undefined;
  if (kind === undefined) throw new MalformedFields('an unknown result of a step');
  switch (kind) {
    case 'held':
      return {
        kind,
        receipts: tag < WITH_LOAN ? undefined : readReceipts(fields),
        version: fields.version(),
        report: readReport(fields),
        snapshot: fields.optional(snapshot),
        isAmendable,
      };
    case 'ended':
      return {
        kind,
        receipt: readReceipt(fields, fields.bytes()),
        outcome: fields.optional(() => readOutcome(fields)),
        snapshot: fields.optional(snapshot),
        acks: fields.list(name),
        isAmendable,
      };
    case 'repeated':
      return { kind, receipt: readReceipt(fields, fields.bytes()), acks: fields.list(name) };
    case 'aborted':
      return { kind, passedMs: fields.u48() };
    case 'lockTable':
      return { kind, lockTable: fields.optional(() => fields.bytes()) };
    case 'declined':
      return { kind, borrower: fields.optional(() => fields.bytes()) };
    case 'done':
      return { kind };
    case 'claimed':
      return { kind, anchor: fields.bytes() };
  }
}
