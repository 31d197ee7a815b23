import { MalformedFields, type FieldReader, type FieldWriter } from '../../core/fields.js';
import {
  RECORDS_CONTENTS,
  SNAPSHOT_ACTIONS,
  type RecordsQuery,
  type RecordsReply,
  type SnapshotStep,
} from '../../core/serial/snapshot-messages.js';
import { readMoment, writeMoment } from '../../core/snapshot-token.js';

export function writeSnapshotStep(fields: FieldWriter, step: SnapshotStep): FieldWriter {
  return fields
    .u8(SNAPSHOT_ACTIONS.indexOf(step.action))
    .u48(step.id)
    .optional(step.leaseMs, (ms) => fields.u32(ms))
    .optional(step.tokens, (tokens) => fields.list(tokens, (token) => fields.u32(token)))
    .optional(step.moment, (moment) => writeMoment(fields, moment));
}

/** @throws MalformedFields, as all readers here do */
export function readSnapshotStep(fields: FieldReader): SnapshotStep {
  return {
    kind: 'snapshot',
    action: choiceIn(fields, SNAPSHOT_ACTIONS),
    id: fields.u48(),
    leaseMs: fields.optional(() => fields.u32()),
    tokens: fields.optional(() => fields.list(() => fields.u32())),
    moment: fields.optional(() => readMoment(fields)),
  };
}

export function writeRecordsQuery(fields: FieldWriter, query: RecordsQuery): FieldWriter {
  return fields
    .optional(query.id, (id) => fields.u48(id))
    .optional(query.cutMs, (ms) => fields.u48(ms))
    .u8(RECORDS_CONTENTS.indexOf(query.content))
    .list(query.keys, ({ key, known }) =>
      fields.bytes(key).optional(known, (version) => fields.version(version)),
    );
}

export function readRecordsQuery(fields: FieldReader): RecordsQuery {
  return {
    kind: 'records',
    id: fields.optional(() => fields.u48()),
    cutMs: fields.optional(() => fields.u48()),
    content: choiceIn(fields, RECORDS_CONTENTS),
    keys: fields.list(() => ({
      key: fields.bytes(),
      known: fields.optional(() => fields.version()),
    })),
  };
}

export function writeRecordsReply(fields: FieldWriter, reply: RecordsReply): FieldWriter {
  return fields
    .u16(reply.count)
    .list(reply.records, ({ at, bytes, length, watermarkMs }) =>
      fields.u16(at).bytes(bytes).u32(length).u48(watermarkMs),
    )
    .list(reply.pending, ({ at, version }) => fields.u16(at).version(version))
    .list(reply.refused, (at) => fields.u16(at))
    .u48(reply.skips)
    .u48(reply.watermarkMs);
}

export function readRecordsReply(fields: FieldReader): RecordsReply {
  return {
    kind: 'records',
    count: fields.u16(),
    records: fields.list(() => ({
      at: fields.u16(),
      bytes: fields.bytes(),
      length: fields.u32(),
      watermarkMs: fields.u48(),
    })),
    pending: fields.list(() => ({ at: fields.u16(), version: fields.version() })),
    refused: fields.list(() => fields.u16()),
    skips: fields.u48(),
    watermarkMs: fields.u48(),
  };
}

function choiceIn<T>(fields: FieldReader, choices: readonly T[]): T {
  const choice = choices[fields.u8()];
  if (choice === undefined) throw new MalformedFields('an unknown choice');
  return choice;
}
