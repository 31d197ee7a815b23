import { expected } from '../../core/errors.js';
import { waitsForFinish } from '../../core/features.js';
import type { ChangesRequest, ChangesResult } from '../../core/feed/feed-messages.js';
import type { ScanRequest, ScanResult } from '../../core/scan/scan-messages.js';
import type { LeaseRequest, SnapshotLease } from '../../core/snapshot.js';
import { KvService, type ScanResponse } from '../../generated/kv/v1/kv.js';
import type { Connection } from '../../rpc/connection.js';
import { ResponseParts } from '../../rpc/response-parts.js';
import { changesFromMessage } from '../../rpc/wire/feed-message.js';
import { decodeScanResponse, scanFromMessage } from '../../rpc/wire/scan-message.js';

/**
 * Fetches one page. On the wire a stream of one message is a unary call, so each page has its own
 * deadline, and none piles up in a buffer while the program is busy.
 * @throws KvError
 */
export async function scanPage(
  connection: Connection,
  { caller, ...request }: ScanRequest,
  timeoutMs: number,
): Promise<ScanResult> {
  const parts = new ResponseParts();
  const responseDeserialize = (bytes: Buffer): ScanResponse => decodeScanResponse(parts.of(bytes));
  const response = await connection.unary(
    { ...KvService.scan, caller, parts, responseDeserialize },
    // A router passes on its caller's request, whose bounds are those of a whole stream.
    { ...request, maxPages: 1, limit: 0 },
    timeoutMs,
  );
  return scanFromMessage(response);
}

/** Opens, renews or closes a snapshot. @throws KvError */
export async function leaseCall(
  connection: Connection,
  { action, caller, ...request }: LeaseRequest,
  timeoutMs: number,
): Promise<SnapshotLease> {
  const method = { ...KvService[`${action}Snapshot`], caller };
  return await connection.unary(method, request, timeoutMs).catch((error: unknown) => {
    throw expected(error).reason === 'missing-method' ? waitsForFinish('a snapshot') : error;
  });
}

/** Fetches one page of a change feed in the same way. @throws KvError */
export async function changesPage(
  connection: Connection,
  { caller, ...request }: ChangesRequest,
  timeoutMs: number,
): Promise<ChangesResult> {
  const method = { ...KvService.changes, caller };
  return changesFromMessage(await connection.unary(method, { ...request, maxPages: 1 }, timeoutMs));
}
