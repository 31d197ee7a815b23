import { expect, it } from 'vitest';
import {
  ClientFrame,
  Op,
  OpKind,
  type Condition,
  type Write,
} from '../../../../src/generated/kv/v1/kv.js';
import { BadFrame } from '../../../../src/rpc/wire/bad-frame.js';
import { decodeClientFrame } from '../../../../src/rpc/wire/client-frame.js';
import { transactionFromMessage } from '../../../../src/rpc/wire/mode-message.js';

const EMPTY = new Uint8Array(0);
const BYTES = new Uint8Array(16).fill(1);
const key = Uint8Array.of(1);

const refusalOf = (field: string): unknown =>
  expect.objectContaining({ code: 'KV_USAGE', message: expect.stringContaining(field) as string });

it.each<readonly [field: string, condition: Partial<Condition>]>([
  ['version', { kind: 'present', version: BYTES }],
  ['version', { kind: 'absent', version: BYTES }],
  ['value', { kind: 'present', value: BYTES }],
  ['value', { kind: 'version', version: BYTES, value: BYTES }],
  ['value', { kind: '==', operand: '1', value: BYTES }],
  ['operand', { kind: 'value', operand: '1' }],
  ['range', { kind: 'absent', range: { prefix: key, from: EMPTY, to: EMPTY, keys: [] } }],
  ['origin_until_ms', { kind: 'absent', originUntilMs: 1 }],
])('a condition with a %s that its kind does not use is refused: %o', (field, fields) => {
  const condition = { key, kind: '', version: EMPTY, value: EMPTY, operand: '', ...fields };
  expect(() => transactionFromMessage({ conditions: [condition], writes: [] })).toThrow(
    refusalOf(field),
  );
});

it.each<readonly [field: string, write: Partial<Write>]>([
  ['value', { kind: 'delete', value: BYTES }],
  ['value', { kind: 'add', amount: '1', value: BYTES }],
  ['amount', { kind: 'put', amount: '1' }],
  ['strict', { kind: 'put', strict: true }],
  ['ttl_ms', { kind: 'delete', ttlMs: 1 }],
  ['expires_at_ms', { kind: 'delete', expiresAtMs: 1 }],
  ['expires_at_ms', { kind: 'add', amount: '1', expiresAtMs: 1 }],
  ['never_expires', { kind: 'add', amount: '1', neverExpires: true }],
  ['never_expires', { kind: 'put', expiresAtMs: 1, neverExpires: true }],
  ['origin_ms', { kind: 'delete', originMs: 1 }],
  ['origin_ms', { kind: 'append', originMs: 1 }],
])('a write with a %s that it cannot use is refused: %o', (field, fields) => {
  const write = { key, kind: '', value: EMPTY, amount: '', ...fields };
  expect(() => transactionFromMessage({ conditions: [], writes: [write] })).toThrow(
    refusalOf(field),
  );
});

it.each<Partial<Op>>([
  { kind: OpKind.OP_KIND_GET, ttlMs: 1 },
  { kind: OpKind.OP_KIND_DELETE, value: BYTES },
  { kind: OpKind.OP_KIND_DELETE, expiresAtMs: 1 },
  { kind: OpKind.OP_KIND_TRANSACT, ttlMs: 1 },
  { kind: OpKind.OP_KIND_TRANSACT, context: BYTES },
  { kind: OpKind.OP_KIND_PUT, expiresAtMs: 1, neverExpires: true },
])('an operation of a session with a field that it cannot use is a bad frame: %o', (fields) => {
  const ops = [{ ...Op.decode(EMPTY), key, ...fields }];
  expect(() => decodeClientFrame(ClientFrame.encode({ ops }).finish())).toThrow(BadFrame);
});
