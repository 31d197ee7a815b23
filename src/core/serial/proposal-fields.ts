import type { FieldReader, FieldWriter } from '../fields.js';
import { readEntries, readReceipts, writeEntries, writeReceipts } from './entry-fields.js';
import type { Proposal } from './serial-messages.js';

/** The flags of a proposal. */
const HAS_AFTER = 1;
const HAS_LOCK_TABLE = 2;

export function writeProposal(fields: FieldWriter, proposal: Proposal): FieldWriter {
  const { version, after, receipts, records, lockTable } = proposal;
  fields.version(version).u8((after ? HAS_AFTER : 0) | (lockTable ? HAS_LOCK_TABLE : 0));
  if (after !== undefined) fields.version(after);
  if (lockTable !== undefined) fields.bytes(lockTable);
  writeReceipts(fields, receipts);
  return writeEntries(fields, records);
}

export function readProposal(fields: FieldReader): Proposal {
  const version = fields.version();
  const flags = fields.u8();
  const after = (flags & HAS_AFTER) === 0 ? undefined : fields.version();
  const lockTable = (flags & HAS_LOCK_TABLE) === 0 ? undefined : fields.bytes();
  return {
    version,
    after,
    receipts: readReceipts(fields),
    records: readEntries(fields),
    lockTable,
  };
}
