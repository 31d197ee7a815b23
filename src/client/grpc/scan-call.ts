import type { ChangesRequest, ChangesResult } from '../../core/feed/feed-messages.js';
import type { ScanRequest, ScanResult } from '../../core/scan/scan-messages.js';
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

/** Fetches one page of a change feed in the same way. @throws KvError */
export async function changesPage(
  connection: Connection,
  { caller, ...request }: ChangesRequest,
  timeoutMs: number,
): Promise<ChangesResult> {
  const method = { ...KvService.changes, caller };
  return changesFromMessage(await connection.unary(method, { ...request, maxPages: 1 }, timeoutMs));
}
