import { isIPv4 } from 'node:net';
import { formatAddress } from '../stdx/address.js';

/** A host and a TCP port; port 0 asks the system for a free one. */
export interface HostPort {
  readonly host: string;
  readonly port: number;
}

const WILDCARDS = new Set(['0.0.0.0', '[::]', '[::ffff:0:0]']);

/** Parses `HOST:PORT` or `[IPv6]:PORT`, or returns advice if the text is invalid. */
export function parseAddress(text: string): HostPort | { readonly wanted: string } {
  const match = /^(?:\[([0-9a-fA-F:.%]+)\]|([^\s:/[\]]+)):(\d+)$/.exec(text);
  const port = parsePort(match?.[3] ?? '');
  const host = match?.[1] ?? match?.[2];
  if (host === undefined || port === undefined)
    return { wanted: 'use HOST:PORT with a port from 0 to 65535, such as 127.0.0.1:7400' };
  return { host, port };
}

/** Splits on commas and whitespace. An empty string gives an empty list. */
export function splitList(text: string): readonly string[] {
  return text.split(/[\s,]+/).filter((part) => part !== '');
}

/** Parses a port number, or returns undefined if it is invalid. */
export function parsePort(text: string): number | undefined {
  const port = Number(text);
  return /^\d{1,5}$/.test(text) && port <= 65_535 ? port : undefined;
}

/** Whether only this machine can reach a host. No name but `localhost` counts, whatever it resolves to. */
export function isLoopback(host: string): boolean {
  const name = normalised(host);
  return name === 'localhost' || name === '[::1]' || (isIPv4(name) && name.startsWith('127.'));
}

/**
 * Whether a host is the wildcard address, in any spelling. A node can listen on it but cannot be
 * reached at it.
 */
export function isWildcard(host: string): boolean {
  return WILDCARDS.has(normalised(host));
}

/** Returns the one spelling that a URL has for a host, or an empty string if it is not a host. */
function normalised(host: string): string {
  const url = `http://${formatAddress({ host, port: 0 })}`;
  return URL.canParse(url) && !/[@#?\\]/.test(host) ? new URL(url).hostname : '';
}

/**
 * Returns the host to give to `listen`. Without one, Node.js binds `::` for IPv6 and IPv4, and falls
 * back to `0.0.0.0` on a kernel that lacks IPv6, so `[::]` works on every machine.
 */
export function bindHost(host: string): string | undefined {
  return host === '::' ? undefined : host;
}
