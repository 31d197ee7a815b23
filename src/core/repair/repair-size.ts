import type { RepairReply, RepairRequest, SentCopy } from './repair-messages.js';

/** Size of a listing entry, excluding its key. */
const LISTED_BYTES = 40;
const RUN_BYTES = 12;
const PARTS_BYTES = 8;
/** Size of a span, excluding its start. */
const SPAN_BYTES = 17;

/** Estimates the wire size of a request. */
export function repairRequestBytes({ body }: RepairRequest): number {
  switch (body.kind) {
    case 'begin':
    case 'hashes':
    case 'complete':
    case 'mend':
      return body.runs.length * RUN_BYTES;
    case 'page':
      return body.runs.length * RUN_BYTES + sum(body.keys ?? [], (key) => key.length);
    case 'settle':
      return (
        (body.watermarks.length + (body.raise?.cutOffs.length ?? 0)) * RUN_BYTES +
        (body.after?.length ?? 0)
      );
    case 'sums':
      return body.slots.length * RUN_BYTES;
    case 'scan':
      return (
        sum([body, ...(body.log?.wanted ?? [])], ({ runs }) => runs.length * RUN_BYTES) +
        (body.after?.length ?? 0)
      );
    case 'spans':
      return body.from?.length ?? 0;
    case 'list':
      return (
        (body.after?.length ?? 0) +
        sum([body, ...(body.more ?? [])], ({ parts }) => parts.length * PARTS_BYTES)
      );
    case 'notes':
      return body.prefix.length;
    case 'inherit':
      return sum(body.entries, ({ notes }) => notes.length);
    case 'fetch':
      return sum(body.dataKeys, (key) => key.length);
    case 'apply':
      return (
        sentBytes(body.copies) + sum(body.drops, ({ dataKey }) => dataKey.length + LISTED_BYTES)
      );
  }
}

/** Estimates the wire size of a reply. */
export function repairReplyBytes(reply: RepairReply): number {
  switch (reply.kind) {
    case 'begun':
      return (reply.watermarks.length + (reply.expired?.length ?? 0)) * RUN_BYTES;
    case 'hashes':
      return reply.hashes.byteLength;
    case 'sums':
      return sum(reply.slots, (sums) => sums?.byteLength ?? 0);
    case 'spans':
      return sum(reply.spans, ({ start }) => start.length + SPAN_BYTES);
    case 'listed':
      return sum([reply, ...(reply.more ?? [])], ({ copies }) =>
        sum(copies, ({ dataKey }) => dataKey.length + LISTED_BYTES),
      );
    case 'fetched':
      return sum(reply.records, (record) => record?.length ?? 0);
    case 'scanned':
      return sentBytes(reply.copies) + sum(reply.log?.samples ?? [], (key) => key.length);
    case 'paged':
      return sum(reply.copies, ({ dataKey, bytes }) => dataKey.length + bytes.length);
    case 'noted':
      return sum(reply.entries, ({ notes }) => notes.length) + reply.open.length;
    case 'mended':
      return reply.beganMs.length * 8;
    case 'settled':
      return reply.until?.length ?? 0;
    case 'applied':
    case 'completed':
      return 0;
  }
}

/** Returns the bytes of the keys and records, without compression. */
export function sentBytes(copies: readonly SentCopy[]): number {
  return sum(copies, (copy) => copy.dataKey.length + copy.record.length + (copy.savedBytes ?? 0));
}

function sum<T>(items: readonly T[], of: (item: T) => number): number {
  return items.reduce((total, item) => total + of(item), 0);
}
