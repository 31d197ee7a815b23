import { RestoreService, type LoadRecordsRequest } from '../../generated/kv/v1/restore.js';
import { ProtoWriter } from './proto-writer.js';

/** More than the fields around a record's key and value, or around the records. */
const FIELDS_BYTES = 128;

/** `LoadRecords`, with an encoder that copies each value once. The generated one does so four times. */
export const LOAD_METHOD = { ...RestoreService.loadRecords, requestSerialize: encodeLoad };

function encodeLoad({
  clusterId,
  namespaceId,
  version,
  records,
  epoch,
  ids,
}: LoadRecordsRequest): Buffer {
  const writer = new ProtoWriter(
    records.reduce(
      (sum, { key, value }) => sum + key.length + value.length + FIELDS_BYTES,
      ids.reduce((sum, id) => sum + id.length + FIELDS_BYTES, FIELDS_BYTES),
    ),
  );
  writer.string(1, clusterId);
  writer.uint(2, namespaceId);
  writer.bytes(3, version);
  for (const { key, value, expiresAtMs, sibling } of records) {
    const start = writer.begin(4);
    writer.bytes(1, key);
    writer.bytes(2, value);
    if (expiresAtMs !== undefined) writer.uintAlways(3, expiresAtMs);
    writer.uint(4, sibling);
    writer.end(start);
  }
  if (epoch !== undefined) writer.uintAlways(5, epoch);
  for (const id of ids) writer.bytes(6, id);
  return writer.finish();
}
