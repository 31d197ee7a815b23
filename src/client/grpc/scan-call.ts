import { isMissingMethod, waitsForUpgrade } from '../../core/features.js';
import type { ChangesRequest, ChangesResult } from '../../core/feed/feed-messages.js';
import { decodeCursor } from '../../core/scan/scan-cursor.js';
import type { ScanRequest, ScanResult } from '../../core/scan/scan-messages.js';
import { AdminService } from '../../generated/kv/v1/admin.js';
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
  try {
    const page = scanFromMessage(
      await connection.unary(
        { ...KvService.scan, caller, parts, responseDeserialize },
        // A router passes on its caller's request, whose bounds are those of a whole stream.
        { ...request, maxPages: 1, limit: 0 },
        timeoutMs,
      ),
    );
    const { cursor, fromToken = 0 } = request;
    // Release 0.2.0 ignores the token, and starts at 0.
    if (cursor === '' && fromToken > 0 && decodeCursor(page.startCursor).token !== fromToken)
      throw waitsForUpgrade(['a node'], 'redis');
    return page;
  } catch (cause) {
    if (!isMissingMethod(cause)) throw cause;
    throw waitsForUpgrade([await nameOf(connection, timeoutMs)], 'scan');
  }
}

/** Fetches one page of a change feed in the same way. @throws KvError */
export async function changesPage(
  connection: Connection,
  { caller, ...request }: ChangesRequest,
  timeoutMs: number,
): Promise<ChangesResult> {
  try {
    const method = { ...KvService.changes, caller };
    return changesFromMessage(
      await connection.unary(method, { ...request, maxPages: 1 }, timeoutMs),
    );
  } catch (cause) {
    if (!isMissingMethod(cause)) throw cause;
    throw waitsForUpgrade([await nameOf(connection, timeoutMs)], 'feed');
  }
}

/** Fails like the missing method did, unless the server is a node of an older release. */
async function nameOf(connection: Connection, timeoutMs: number): Promise<string> {
  return (await connection.unary(AdminService.describe, {}, timeoutMs)).name;
}
