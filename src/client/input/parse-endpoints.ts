import { badUsage } from '../../core/errors.js';
import { shortened } from '../../stdx/nearest.js';
import type { Endpoint } from '../transport.js';

/** The default port for clients. */
const DEFAULT_PORT = 7400;

const BRACKETED = /^\[([0-9a-fA-F:.%]+)\](?::(\d{1,5}))?$/;
const NAMED = /^([^\s:/[\]]+)(?::(\d{1,5}))?$/;

/**
 * Parses addresses separated by commas or whitespace, such as `10.0.0.1:7401, kv.example.com,
 * [::1]:7400`. The port defaults to 7400.
 * @throws KvError KV_USAGE if an address is invalid or the list is empty
 */
export function parseEndpoints(text: string): readonly Endpoint[] {
  const parts = text.split(/[\s,]+/).filter((part) => part !== '');
  return parts.length === 0
    ? [parseEndpoint('', text)]
    : parts.map((part) => parseEndpoint(part, text));
}

function parseEndpoint(text: string, list: string): Endpoint {
  const [, host, digits] = BRACKETED.exec(text) ?? NAMED.exec(text) ?? [];
  const port = digits === undefined ? DEFAULT_PORT : Number(digits);
  if (host !== undefined && port > 0 && port <= 65_535) return { host, port };
  // Any part may be a piece of the password.
  if (list.includes('@'))
    throw badUsage(
      'an address cannot contain a login: use HOST:PORT, and give the user and password separately',
    );
  const given = text === '' ? 'an empty string' : JSON.stringify(shortened(text));
  throw badUsage(`${given} is not an address: use HOST:PORT, such as 127.0.0.1:7400 or [::1]:7400`);
}
