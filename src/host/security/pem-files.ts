import { createPrivateKey, X509Certificate, type KeyObject } from 'node:crypto';
import { KvError } from '../../core/errors.js';
import { readSecretFile, readTextFile } from '../secret-file.js';

const BEGIN = '-----BEGIN CERTIFICATE-----';

/** Reads every certificate in a PEM file. @throws KvError KV_CONFIG_INVALID */
export function readCertificates(path: string): readonly [X509Certificate, ...X509Certificate[]] {
  const blocks = tidy(readTextFile(path)).split(BEGIN).slice(1);
  const [first, ...others] = blocks.map((block) => {
    try {
      return new X509Certificate(BEGIN + block);
    } catch (cause) {
      throw invalid(`${path} holds a damaged certificate: copy the file again`, cause);
    }
  });
  if (first !== undefined) return [first, ...others];
  throw invalid(`${path} holds no certificate: use a PEM file with the line ${BEGIN}`);
}

/** Reads a private key that only its owner may read. @throws KvError KV_CONFIG_INVALID */
export function readPrivateKey(path: string): KeyObject {
  const key = tidy(readSecretFile(path));
  try {
    // Without a passphrase, OpenSSL might prompt for one.
    return createPrivateKey({ key, passphrase: '' });
  } catch (cause) {
    throw invalid(
      `${path} holds no usable private key: use a PEM file without a passphrase`,
      cause,
    );
  }
}

export function certificatesPem(certificates: readonly X509Certificate[]): string {
  return certificates.map((one) => one.toString()).join('');
}

export function keyPem(key: KeyObject): string {
  return key.export({ type: 'pkcs8', format: 'pem' });
}

/** Removes the indents and empty lines that pasting adds, which OpenSSL rejects. */
function tidy(text: string): string {
  return text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')
    .join('\n');
}

function invalid(message: string, cause?: unknown): KvError {
  return new KvError('KV_CONFIG_INVALID', message, { cause });
}
