import { LIMITS } from '../../core/limits.js';

/** Smaller frames come from Node.js's own pool. */
const MIN_BYTES = 4096;
/** Room for underestimated items. It also keeps a slab's size apart from that of Node.js's pool. */
const SLACK_BYTES = 1024;
/** Maximum free bytes of each size. More are needed only when many streams write at once. */
const KEPT_BYTES = 4 * 1024 * 1024;

/** The sizes double up to a full frame. The last one holds a page of records before it is cut. */
const pools = [1 / 32, 1 / 16, 1 / 8, 1 / 4, 1 / 2, 1, 5].map((frames) => ({
  sizeBytes: LIMITS.streamMessageBytes * frames + SLACK_BYTES,
  free: [] as Buffer[],
}));
const freeBySize = new Map(pools.map(({ sizeBytes, free }) => [sizeBytes, free]));

/**
 * Returns a buffer of at least `bytes`, for a frame that goes to `giveSlab` once it is sent. A frame
 * that waits behind others avoids Node.js's pool, because it could keep 64 KiB alive for long.
 */
export function takeSlab(bytes: number, waits = false): Buffer {
  if (bytes >= MIN_BYTES)
    for (const { sizeBytes, free } of pools)
      if (bytes <= sizeBytes) return free.pop() ?? Buffer.allocUnsafeSlow(sizeBytes);
  return waits ? Buffer.allocUnsafeSlow(bytes) : Buffer.allocUnsafe(bytes);
}

/** Returns a frame's buffer to the pool. Call it only after the network layer has copied the frame. */
export function giveSlab(slab: ArrayBufferLike): void {
  const { byteLength } = slab;
  const free = freeBySize.get(byteLength);
  if (free !== undefined && free.length * byteLength < KEPT_BYTES) free.push(Buffer.from(slab));
}

let response: Buffer | undefined;

/**
 * Returns the one buffer for serialising pages, with room for twice a usual one. It is free again at
 * once, because the `serializeMessage` of a gRPC server copies what it gets.
 */
export function responseSlab(): Buffer {
  return (response ??= Buffer.allocUnsafeSlow(2 * 1024 * 1024));
}
