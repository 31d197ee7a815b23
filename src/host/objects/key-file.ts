import {
  createHash,
  createPrivateKey,
  createPublicKey,
  randomBytes,
  type KeyObject,
} from 'node:crypto';
import { bech32 } from '@scure/base';
import { KvError } from '../../core/errors.js';
import { readSecretFile } from '../secret-file.js';

const PREFIX = 'age-secret-key-';
const X25519_PKCS8 = Buffer.from('302e020100300506032b656e04220420', 'hex');

/** An X25519 key pair: an identity, in age's terms. */
export interface BackupKey {
  /** Eight hex digits that may be shown. */
  readonly id: string;
  readonly privateKey: KeyObject;
  readonly publicKey: Buffer;
}

export function keyOf(secret: Uint8Array): BackupKey {
  const key = Buffer.concat([X25519_PKCS8, secret]);
  const privateKey = createPrivateKey({ key, format: 'der', type: 'pkcs8' });
  const publicKey = createPublicKey(privateKey)
    .export({ format: 'der', type: 'spki' })
    .subarray(-32);
  return {
    id: createHash('sha256').update(publicKey).digest('hex').slice(0, 8),
    privateKey,
    publicKey,
  };
}

/** Returns a new key as text for a key file, below a comment with its id. */
export function newKeyLine(): string {
  const secret = randomBytes(32);
  return `# key ${keyOf(secret).id}\n${bech32.encode(PREFIX, bech32.toWords(secret)).toUpperCase()}\n`;
}

/**
 * Reads an identity file of age, which has at least one key. The first is the one that encrypts.
 * @throws KvError KV_CONFIG_INVALID, which never quotes the file
 */
export async function readKeyFile(
  path: string,
  text = readSecretFile(path),
): Promise<readonly BackupKey[]> {
  const invalid = (problem: string): KvError =>
    new KvError(
      'KV_CONFIG_INVALID',
      `${problem}; a backup key is a line of 74 characters that starts with AGE-SECRET-KEY-1`,
      {
        hints: ['kv help backup keygen'],
      },
    );
  const keys: BackupKey[] = [];
  for (const [index, line] of text.split('\n').entries()) {
    if (/^\s*(#|$)/.test(line)) continue;
    const decoded = bech32.decodeUnsafe(line.trim());
    const secret = decoded?.prefix === PREFIX ? bech32.fromWordsUnsafe(decoded.words) : undefined;
    if (secret?.length !== 32)
      throw invalid(`line ${index + 1} of ${path} is mistyped or is not a key`);
    keys.push(keyOf(secret));
  }
  if (keys.length === 0) throw invalid(`${path} has no key`);
  return keys;
}
