import { isIP } from 'node:net';
import { domainToASCII } from 'node:url';
import { badUsage, type KvError } from '../../core/errors.js';
import { isStrictName, NAME_RULE } from '../../core/metadata/names.js';
import { isWildcard } from '../../host/host-port.js';
import { shortened } from '../../stdx/nearest.js';

const HOST_NAME = /^(\*\.)?(\w[\w-]{0,62}\.)*\w[\w-]{0,62}$/;

/** Checks a name, which also becomes part of a path. @throws KvError KV_USAGE */
export function checkedName(what: 'cluster' | 'node' | 'router' | 'context', name: string): string {
  if (isStrictName(name)) return name;
  throw usage(name, `is not a ${what} name: use ${NAME_RULE}, starting with a letter or digit`);
}

/** Returns a host name or IP address as a certificate stores it. @throws KvError KV_USAGE */
export function certificateHost(text: string): string {
  const host = text.replace(/^\[(.*)\]$/, '$1');
  if (isWildcard(host)) throw usage(text, 'is not an address that clients can dial: name the host');
  if (isIP(host) === 4) return host;
  if (isIP(host) === 6 && !host.includes('%'))
    return new URL(`kv://[${host}]`).hostname.slice(1, -1);
  // The conversion would drop a path, and complete a mistyped IP address.
  const name = /[/\\?#]/.test(host) ? '' : domainToASCII(host.replace(/\.$/, ''));
  if (name.length <= 253 && HOST_NAME.test(name) && isIP(name) === 0) return name;
  throw usage(text, 'is not a host: use a name or an IP address, without a port');
}

function usage(text: string, problem: string): KvError {
  return badUsage(`${JSON.stringify(shortened(text))} ${problem}`);
}
