import type { IndirectReason } from '../../core/direct.js';
import type { RecordDigest } from '../../core/messages.js';
import { isPending } from '../../core/serial/lock-table.js';
import {
  isAbove,
  isAheadOfVotes,
  isDecidedExpiry,
  isSame,
  lastVoteOf,
} from '../../core/serial/paxos-rules.js';
import type { PartitionState } from '../../core/serial/serial-messages.js';
import { encodeDataKey, type DataKey } from '../../core/version/data-key.js';
import { decodeRecord, digestOf } from '../../core/version/record-codec.js';
import type { StoredRecord } from '../../core/version/record.js';
import type { Version } from '../../core/version/version.js';
import { compareBytes } from '../../stdx/bytes.js';

/** A key's record on one replica. In serial mode, it holds only if a quorum names the same `vote`. */
export interface VotedRead {
  readonly digest: RecordDigest | undefined;
  readonly record: StoredRecord | undefined;
  readonly vote: Version | undefined;
}

/**
 * Returns a key as it is after one replica's last vote, or why the read needs a coordinator.
 *
 * A replica names only a vote that it has committed, or has accepted under its first ballot. If a
 * quorum names one version, that proposal is therefore decided, and no later one was when the read
 * began. See "Direct reads" in SERIAL.md.
 */
export function votedReadOf(
  state: PartitionState,
  address: DataKey,
  stored: Omit<VotedRead, 'vote'>,
): VotedRead | IndirectReason {
  const { head, open, watermarkMs } = state;
  const last = lastVoteOf(state, watermarkMs);
  const vote = last?.version;
  let { digest, record } = stored;
  if (digest !== undefined && isAheadOfVotes(digest.version, { version: vote, watermarkMs }))
    return 'differ';
  const lockTable = last && (last === head ? state.lockTable : open?.proposal.lockTable);
  if (isPending(lockTable, address.key)) return 'differ';
  if (last !== undefined && last !== head) {
    if (!isSame(last.ballot, vote)) return 'differ';
    const proposed = open?.proposal.records.find(({ key }) => compareBytes(key, address.key) === 0);
    if (proposed !== undefined) {
      const decoded = decodeRecord(encodeDataKey(address), proposed.value);
      if (typeof decoded === 'string') return 'differ';
      if (isAbove(decoded.version, digest?.version))
        [record, digest] = [decoded, digestOf(decoded)];
    }
  }
  // Only a decided tombstone ends a value. One replica's sweep does not, nor does the watermark here.
  if (digest?.expiresAtMs !== undefined && !isDecidedExpiry(digest))
    if (digest.tombstone || digest.expiresAtMs <= watermarkMs) return 'expiry';
  return { digest, record, vote };
}
