import { readU48be, writeU48be } from '../stdx/bytes.js';
import { LEAD_KEY, seal, unseal } from './system-keys.js';

/** The interval between marks, while versions lead the clock. */
export const LEAD_MARK_MS = 10_000;

/** One moment in both times. A restore finds the versions of a wall time by these marks in the log. */
export interface LeadMark {
  readonly wallMs: number;
  readonly versionMs: number;
}

export function encodeLeadMark({ wallMs, versionMs }: LeadMark): Uint8Array {
  const body = new Uint8Array(12);
  writeU48be(body, 0, wallMs);
  writeU48be(body, 6, versionMs);
  return seal(LEAD_KEY, body);
}

/** Returns undefined if the mark is damaged. */
export function decodeLeadMark(value: Uint8Array): LeadMark | undefined {
  const body = unseal(LEAD_KEY, value);
  return body && { wallMs: readU48be(body, 0), versionMs: readU48be(body, 6) };
}
