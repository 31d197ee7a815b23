import { decodeLockTable } from '../../../core/serial/lock-table.js';
import { higherOf, isSame, justAbove } from '../../../core/serial/paxos-rules.js';
import type { Amendment, Proposal, Vote } from '../../../core/serial/serial-messages.js';
import { changesOnResolve } from '../transactions/final-records.js';
import type { Register } from './registers.js';

/**
 * Whether a decision may be amended: its last command has stored the only entry of its lock table.
 * See "Amendments" in SERIAL.md.
 */
export function isAmendable({ version, records, lockTable }: Proposal): boolean {
  const { intents, outcomes } = decodeLockTable(lockTable);
  const [intent] = intents;
  if (intents.length + outcomes.length !== 1) return false;
  if (intent === undefined) return isSame(outcomes[0]?.version, version);
  // One write to the log must not hold two decisions on a key.
  if (records.length > 0 || !isSame(intent.version, version)) return false;
  // A rival could append below a key that a scan has already shown.
  return !intent.writes.some(({ isAppend }) => isAppend);
}

/** Returns the vote for an amendment. No ballot lies between its own and that of the amended decision. */
export function voteFor({ version, step }: Amendment): Vote {
  const ballot = justAbove(version);
  return { ballot, version: higherOf(ballot, step.kind === 'resolve' ? step.above : undefined) };
}

/** Returns a register's open proposal joined with its amendment, or undefined if that amends another. */
export function amendedProposal(
  { address, open }: Register,
  amendment: Amendment,
): Proposal | undefined {
  if (open === undefined || !isSame(open.ballot, amendment.version)) return undefined;
  const { step } = amendment;
  const { version } = voteFor(amendment);
  const { records, receipts, lockTable } = open.proposal;
  if (step.kind === 'forget') return { version, after: undefined, records, receipts };
  const [intent] = decodeLockTable(lockTable).intents;
  if (intent === undefined) return undefined;
  const changes = changesOnResolve(address, intent, step.outcome);
  const joined = [...receipts, ...changes.receipts];
  return { version, after: undefined, records: changes.records, receipts: joined };
}
