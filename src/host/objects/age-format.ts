/**
 * The header and chunks of age v1 (https://age-encryption.org/v1), for one X25519 recipient.
 *
 * Anyone with the public key can write an age file, and it has no name. So a second stanza, which
 * other readers ignore, has the key's id and a MAC of the file key and a label under the private key.
 */
import {
  createCipheriv,
  createDecipheriv,
  createHmac,
  createPublicKey,
  diffieHellman,
  hkdfSync,
  randomBytes,
  timingSafeEqual,
} from 'node:crypto';
import { keyOf, type BackupKey } from './key-file.js';

export const CHUNK_BYTES = 64 * 1024;
export const TAG_BYTES = 16;
/** Includes the payload's nonce. */
export const HEADER_BYTES = 244;
const NONCE_BYTES = 16;
const VERSION = 'age-encryption.org/v1';
const HEADER =
  /^(.{21}\n-> X25519 (.{43})\n(.{43})\n-> kv ([0-9a-f]{8}) (.{43})\n\n---) (.{43})\n$/;
const CIPHER = 'chacha20-poly1305';

/** Returns a new header, and the key of the chunks that follow it. */
export function makeHeader(key: BackupKey, label: string): { header: Buffer; payloadKey: Buffer } {
  const fileKey = randomBytes(16);
  const nonce = randomBytes(NONCE_BYTES);
  const share = keyOf(randomBytes(32)).publicKey;
  const wrapped = Buffer.concat(seal(wrappingKey(key, share), chunkNonce(0, false), fileKey));
  const text = `${VERSION}\n-> X25519 ${base64(share)}\n${base64(wrapped)}\n-> kv ${key.id} ${labelMac(key, fileKey, label)}\n\n---`;
  return {
    header: Buffer.concat([Buffer.from(`${text} ${headerMac(fileKey, text)}\n`), nonce]),
    payloadKey: derive(fileKey, nonce, 'payload'),
  };
}

/** Returns the key of the chunks, or what is wrong with the object. */
export function openHeader(
  header: Buffer,
  keys: readonly BackupKey[],
  label: string,
): { payloadKey: Buffer } | { problem: string } {
  const all = header.toString('latin1', 0, HEADER_BYTES - NONCE_BYTES);
  if (!VERSION.startsWith(all.slice(0, VERSION.length))) return { problem: 'is not encrypted' };
  const damaged = { problem: 'was changed or cut: its encryption header is not valid' };
  const [, text = '', share = '', wrapped = '', id, ofLabel = '', ofHeader = ''] =
    HEADER.exec(all) ?? [];
  if (id === undefined) return damaged;
  for (const key of keys) {
    const fileKey = unwrap(key, Buffer.from(share, 'base64'), Buffer.from(wrapped, 'base64'));
    if (fileKey === undefined) continue;
    if (!isSame(ofHeader, headerMac(fileKey, text))) return damaged;
    if (!isSame(ofLabel, labelMac(key, fileKey, label)))
      return { problem: 'was written under another name' };
    return { payloadKey: derive(fileKey, header.subarray(-NONCE_BYTES), 'payload') };
  }
  const ids = keys.map((key) => key.id);
  return ids.includes(id)
    ? damaged
    : { problem: `is encrypted with key ${id}, not ${ids.join(' or ')}` };
}

export function chunkNonce(index: number, isLast: boolean): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeUIntBE(index, 5, 6);
  nonce[11] = Number(isLast);
  return nonce;
}

/** Returns the ciphertext and its tag. */
export function seal(key: Buffer, nonce: Buffer, plain: Buffer): Buffer[] {
  const cipher = createCipheriv(CIPHER, key, nonce, { authTagLength: TAG_BYTES });
  return [cipher.update(plain), cipher.final(), cipher.getAuthTag()];
}

/** Returns undefined unless the chunk is authentic. */
export function unseal(key: Buffer, nonce: Buffer, sealed: Buffer): Buffer | undefined {
  const cipher = createDecipheriv(CIPHER, key, nonce, { authTagLength: TAG_BYTES });
  const plain = cipher.update(sealed.subarray(0, -TAG_BYTES));
  try {
    cipher.setAuthTag(sealed.subarray(-TAG_BYTES)).final();
    return plain;
  } catch {
    return undefined;
  }
}

function unwrap(key: BackupKey, share: Buffer, wrapped: Buffer): Buffer | undefined {
  try {
    return unseal(wrappingKey(key, share), chunkNonce(0, false), wrapped);
  } catch {
    // OpenSSL refuses a share of the wrong length or of low order.
    return undefined;
  }
}

/** The writer holds the private key too, so both sides compute the shared secret in the same way. */
function wrappingKey({ privateKey, publicKey }: BackupKey, share: Buffer): Buffer {
  const key = { kty: 'OKP', crv: 'X25519', x: share.toString('base64url') };
  const secret = diffieHellman({ privateKey, publicKey: createPublicKey({ key, format: 'jwk' }) });
  return derive(secret, Buffer.concat([share, publicKey]), `${VERSION}/X25519`);
}

function labelMac({ privateKey }: BackupKey, fileKey: Buffer, label: string): string {
  const secret = privateKey.export({ format: 'der', type: 'pkcs8' }).subarray(-32);
  return mac(derive(secret, fileKey, 'kv/label'), label);
}

const headerMac = (fileKey: Buffer, text: string): string =>
  mac(derive(fileKey, '', 'header'), text);
const derive = (secret: Buffer, salt: Buffer | string, info: string): Buffer =>
  Buffer.from(hkdfSync('sha256', secret, salt, info, 32));
const mac = (key: Buffer, text: string): string =>
  base64(createHmac('sha256', key).update(text).digest());
const base64 = (bytes: Buffer): string => bytes.toString('base64').replaceAll('=', '');
const isSame = (a: string, b: string): boolean =>
  timingSafeEqual(Buffer.from(a, 'latin1'), Buffer.from(b, 'latin1'));
