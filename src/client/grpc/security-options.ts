import { createPrivateKey, X509Certificate } from 'node:crypto';
import { badUsage, type KvError } from '../../core/errors.js';
import type { DialSecurity, DialTls } from '../../rpc/dial-security.js';
import { decodeText } from '../../stdx/decode-text.js';
import type { SecurityOptions, TlsOptions } from '../credentials.js';
import { checkOptions, TEXT, type Check, type OptionChecks } from '../input/arguments.js';

/** Unlike other checks, it never quotes the value. */
function secret(wanted: string, accepts: (given: unknown) => boolean): Check {
  return (name, given) => {
    if (!accepts(given)) throw new TypeError(`${name} must be ${wanted}`);
  };
}

const PEM = secret(
  'the contents of a PEM file, as a string or a Buffer',
  (given) => typeof given === 'string' || ArrayBuffer.isView(given),
);

export const SECURITY_OPTIONS: OptionChecks<SecurityOptions> = {
  tls: secret('an object such as { ca, cert, key }', (given) => typeof given === 'object'),
  loadTls: secret(
    'a function that returns { ca, cert, key }',
    (given) => typeof given === 'function',
  ),
  user: TEXT,
  password: secret('a string', (given) => typeof given === 'string'),
};

/**
 * Checks the certificates and the login once, so that a mistake is not reported as an unreachable node.
 * @throws KvError KV_USAGE; TypeError
 */
export function dialSecurityOf(options: SecurityOptions): DialSecurity {
  const tls = options.tls ? checkedTls(options.tls) : undefined;
  if (options.loadTls && tls === undefined)
    throw usage('loadTls has given no certificates: pass the first ones as tls');
  const { user, password } = options;
  if (!user && !password) return { tls };
  if (!user || !password) throw usage('user and password belong together: pass both');
  if (user.includes(':')) throw usage('a user name cannot contain a colon');
  if (tls === undefined) throw usage('a password is sent only over TLS: pass tls: { ca }');
  return { tls, login: { user, password } };
}

/** @throws KvError KV_USAGE; TypeError */
export function checkedTls(given: TlsOptions): DialTls {
  checkOptions(given, { ca: PEM, cert: PEM, key: PEM }, ['ca']);
  const ca = textOf(given.ca);
  parsed('ca', () => new X509Certificate(ca));
  if (!given.cert && !given.key) return { ca };
  if (!given.cert || !given.key) throw usage('tls.cert and tls.key belong together: pass both');
  const cert = textOf(given.cert);
  const key = textOf(given.key);
  const certificate = parsed('cert', () => new X509Certificate(cert));
  if (!certificate.checkPrivateKey(parsed('key', () => createPrivateKey(key))))
    throw usage('tls.key is not the key of tls.cert: pass the two files that were issued together');
  return { ca, cert, key };
}

function textOf(given: string | Uint8Array): string {
  return typeof given === 'string' ? given : decodeText(given).text;
}

function parsed<T>(name: keyof TlsOptions, parse: () => T): T {
  try {
    return parse();
  } catch (cause) {
    const what = name === 'key' ? 'an unencrypted PEM key' : 'a PEM certificate';
    throw usage(`tls.${name} is not ${what}: pass the file's contents, not its path`, cause);
  }
}

function usage(message: string, cause?: unknown): KvError {
  return badUsage(message, { cause });
}
