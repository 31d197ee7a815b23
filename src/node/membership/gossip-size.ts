import type { EndpointDelta, EndpointDigest, EndpointFact } from '../../core/messages.js';

/** Bytes reserved in each gossip message for ids, deadline, clock and framing. */
export const GOSSIP_ENVELOPE_BYTES = 128;

/**
 * Returns an upper bound on a digest's protobuf size, with one tag per field and varint lengths and
 * numbers.
 */
export function digestBytes({ nodeId, boot, version, factsTag }: EndpointDigest): number {
  const tagBytes = factsTag === undefined ? 0 : 5;
  return 2 + hexField(nodeId) + numberField(boot) + numberField(version) + tagBytes;
}

/**
 * Returns the encoded size of a delta without its facts. The heartbeat is counted even if it is
 * zero.
 */
export function deltaHeadBytes(delta: EndpointDelta): number {
  return (
    4 +
    hexField(delta.nodeId) +
    numberField(delta.boot) +
    hexField(delta.nonce) +
    numberField(delta.heartbeat)
  );
}

/** Returns the encoded size of one fact in a delta. */
export function factBytes(fact: EndpointFact): number {
  return 4 + textField(fact.name) + textField(fact.value) + numberField(fact.version);
}

/** Returns the encoded size of a delta with its facts. */
export function deltaBytes(delta: EndpointDelta): number {
  return delta.facts.reduce((sum, fact) => sum + factBytes(fact), deltaHeadBytes(delta));
}

/** Returns the encoded size of a message, including its envelope. */
export function gossipBytes(
  digests: readonly EndpointDigest[],
  deltas: readonly EndpointDelta[],
): number {
  let bytes = GOSSIP_ENVELOPE_BYTES;
  for (const digest of digests) bytes += digestBytes(digest);
  for (const delta of deltas) bytes += deltaBytes(delta);
  return bytes;
}

function textField(text: string): number {
  const bytes = utf8Length(text);
  return 1 + varintBytes(bytes) + bytes;
}

/** Ids and nonces are hex strings, so each character is one byte. */
function hexField(text: string): number {
  return 1 + varintBytes(text.length) + text.length;
}

function numberField(value: number): number {
  return 1 + varintBytes(value);
}

function varintBytes(value: number): number {
  let bytes = 1;
  for (let rest = value; rest >= 128; rest /= 128) bytes += 1;
  return bytes;
}

/**
 * Counts UTF-8 bytes without encoding the text. A lone surrogate counts as the three bytes of
 * U+FFFD.
 */
function utf8Length(text: string): number {
  let bytes = text.length;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit < 0x80) continue;
    // A surrogate pair takes four bytes, two per unit. Any other unit above 0x7ff takes three.
    const paired = unit >= 0xd800 && unit < 0xe000 && isPaired(text, i);
    bytes += unit < 0x800 || paired ? 1 : 2;
  }
  return bytes;
}

function isPaired(text: string, at: number): boolean {
  const unit = text.charCodeAt(at);
  const other = text.charCodeAt(unit < 0xdc00 ? at + 1 : at - 1);
  return unit < 0xdc00 ? other >= 0xdc00 && other < 0xe000 : other >= 0xd800 && other < 0xdc00;
}
