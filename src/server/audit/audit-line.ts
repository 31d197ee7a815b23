import { createHmac } from 'node:crypto';
import type { AuditFact, AuditRecord } from '../../core/security/audit-views.js';
import type { AuditSetting } from '../../core/security/security-state.js';
import { unmapped } from '../../stdx/address.js';
import { utf8DecodeStrict } from '../../stdx/bytes.js';
import { inertJson } from '../../stdx/inert-text.js';

/** A record that waits to be written. */
export interface DatedFact {
  readonly atMs: number;
  readonly epoch: number;
  readonly fact: AuditFact;
}

const TEXT_MAX = 512;

/** Bounds text that a client chose. */
export function clipped(text: string): string {
  // A slice alone would keep the whole of the original in memory.
  return text.length <= TEXT_MAX ? text : `${Buffer.from(text.slice(0, TEXT_MAX)).toString()}...`;
}

/** Returns a key as the log shows it. */
export function keyLabel(key: Uint8Array, { keys, secret }: Omit<AuditSetting, 'data'>): string {
  if (keys === 'hashed')
    return `hmac:${createHmac('sha256', secret).update(key).digest('hex').slice(0, 32)}`;
  const text = utf8DecodeStrict(key);
  return clipped(text === undefined ? `hex:${key.subarray(0, TEXT_MAX).toHex()}` : `text:${text}`);
}

/** Formats a record as one line of JSON that is safe to print on a terminal. */
export function formatLine({ atMs, epoch, fact }: DatedFact, node: string): string {
  const { user, address, router, action, target, key, outcome, code, count } = fact;
  const time = new Date(atMs).toISOString();
  const record = {
    time,
    node,
    user,
    address: address && unmapped(address),
    router,
    action,
    target,
    key,
    outcome,
    code,
    count,
    epoch,
  };
  return `${inertJson(JSON.stringify(record))}\n`;
}

/** Parses a line of the log. Returns undefined if it is damaged. */
export function parseLine(line: string): AuditRecord | undefined {
  try {
    const parsed: unknown = JSON.parse(line);
    return isRecord(parsed) ? parsed : undefined;
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

function isRecord(parsed: unknown): parsed is AuditRecord {
  if (typeof parsed !== 'object' || parsed === null) return false;
  const fields: Partial<Record<keyof AuditRecord, unknown>> = parsed;
  const { time, node, action, outcome, epoch, count = 1 } = fields;
  const { user = '', address = '', router = '', target = '', key = '', code = '' } = fields;
  return (
    [node, action, outcome, user, address, router, target, key, code].every(
      (one) => typeof one === 'string',
    ) &&
    [epoch, count].every((one) => Number.isSafeInteger(one) && Number(one) >= 0) &&
    typeof time === 'string' &&
    !Number.isNaN(Date.parse(time))
  );
}
