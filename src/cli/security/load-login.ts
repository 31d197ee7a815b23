import { existsSync, statSync } from 'node:fs';
import type { TlsOptions } from '../../client/credentials.js';
import { badUsage, KvError } from '../../core/errors.js';
import { checkUserName } from '../../core/security/security-changes.js';
import { readTextFile } from '../../host/secret-file.js';
import { isAuthority } from '../../host/security/certificate-chain.js';
import {
  certificatesPem,
  keyPem,
  readCertificates,
  readPrivateKey,
} from '../../host/security/pem-files.js';
import type { Variables } from '../../stdx/variables.js';
import { hasUser } from '../confirm.js';
import type { LoadedLogin, Login } from './login-flags.js';
import { promptPassword, readPasswordFile } from './password.js';

/** Reads a login's files, and prompts for a password if needed. @throws KvError, Interrupted */
export async function loadLogin(login: Login, env: Variables): Promise<LoadedLogin> {
  const tls = loadTls(login);
  // A pipe can be read only once.
  const paths = [login.ca, login.cert, login['cert-key']];
  const inFiles = paths.every((path) => path === undefined || statSync(path).isFile());
  const read = { tls, files: tls && inFiles ? login : undefined };
  const { user, 'password-file': file } = login;
  if (user === undefined) return read;
  if (file !== undefined) return { ...read, user, password: readPasswordFile(file) };
  // An env file from Windows leaves a carriage return.
  let password = env['KV_PASSWORD']?.replace(/\r?\n?$/, '') ?? '';
  if (password === '' && hasUser()) password = await promptPassword(`Password for ${user}: `);
  if (password !== '') return { ...read, user, password };
  throw badUsage(
    `no password for ${user}: pass --password-file FILE, or set KV_PASSWORD_FILE or KV_PASSWORD`,
  );
}

/** Checks that a login is complete, and reads its certificates. @throws KvError */
export function loadTls(login: Login): TlsOptions | undefined {
  checkComplete(login);
  if (login.ca === undefined) return undefined;
  const trusted = readCertificates(login.ca);
  if (!trusted.some(isAuthority))
    throw invalid(`${login.ca} is not an authority's certificate: pass ca.crt to --ca`);
  const ca = certificatesPem(trusted);
  if (login.cert === undefined) return { ca };
  const chain = readCertificates(login.cert);
  if (chain[0].ca)
    throw invalid(`${login.cert} is an authority's certificate: pass a user's to --cert`);
  const keyFile = login['cert-key'] ?? keyFileOf(login.cert);
  const key = readPrivateKey(keyFile);
  if (!chain[0].checkPrivateKey(key))
    throw invalid(`${keyFile} is not the key of ${login.cert}: copy both files again`);
  return { ca, cert: certificatesPem(chain), key: keyPem(key) };
}

function checkComplete({ ca, cert, user, ...files }: Login): void {
  if (user !== undefined) checkUserName(user);
  if (cert === undefined && files['cert-key'] !== undefined)
    throw badUsage("--cert-key is a certificate's private key: add --cert FILE");
  if (user === undefined && files['password-file'] !== undefined)
    throw badUsage('--password-file holds the password to log in with: add --user NAME');
  if (ca !== undefined) return;
  if (user !== undefined)
    throw badUsage(`the password of ${user} is sent only over TLS: add --ca FILE`);
  if (cert !== undefined) throw badUsage('logging in with a certificate needs TLS: add --ca FILE');
}

/** The key is in the certificate's own file, or beside it. */
function keyFileOf(cert: string): string {
  if (readTextFile(cert).includes('PRIVATE KEY-----')) return cert;
  const beside = cert.replace(/(\.(crt|cert?|pem))?$/, '.key');
  if (existsSync(beside)) return beside;
  throw invalid(`the key of ${cert} is not in ${beside}: pass --cert-key FILE`);
}

function invalid(message: string): KvError {
  return new KvError('KV_CONFIG_INVALID', message);
}
