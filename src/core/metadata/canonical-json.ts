import { assert } from '../../stdx/assert.js';

/**
 * Serialises a value so that equal values give equal text: sorted keys, no undefined members, no
 * white space. Accepts only the types used in metadata: strings, booleans, integers, arrays and
 * plain objects.
 */
export function canonicalJson(value: unknown): string {
  if (typeof value === 'string' || typeof value === 'boolean') return JSON.stringify(value);
  if (typeof value === 'number') {
    assert(Number.isSafeInteger(value), 'metadata holds whole numbers only');
    return String(value);
  }
  assert(typeof value === 'object' && value !== null, 'metadata holds plain data only');
  // Token lists are most of a snapshot.
  if (Array.isArray(value) && value.every(Number.isSafeInteger)) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join(',')}]`;
  const members = Object.entries(value)
    .filter(([, member]) => member !== undefined)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, member]) => `${JSON.stringify(key)}:${canonicalJson(member)}`);
  return `{${members.join(',')}}`;
}
