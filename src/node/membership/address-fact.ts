import type { NodeAddresses } from '../../core/metadata/cluster-metadata.js';
import { factOf, type EndpointState } from './endpoint-state.js';
import { FACT } from './fact-names.js';

/** Encodes a node's addresses as the value of its `address` fact. */
export function formatAddresses(addresses: NodeAddresses): string {
  const { host, clientPort, peerPort, httpPort } = addresses;
  return JSON.stringify({ host, clientPort, peerPort, httpPort });
}

/** Returns the addresses that a node gossips, or undefined if they are missing or invalid. */
export function statedAddresses(state: EndpointState): NodeAddresses | undefined {
  const fact = factOf(state, FACT.address);
  return fact === undefined ? undefined : parseAddresses(fact);
}

/** Parses an `address` fact, or returns undefined if it is invalid. */
export function parseAddresses(fact: string): NodeAddresses | undefined {
  const value = parseObject(fact);
  if (value === undefined) return undefined;
  const { host, clientPort, peerPort, httpPort } = value;
  if (typeof host !== 'string' || host === '') return undefined;
  if (!isPort(clientPort) || !isPort(peerPort) || !isPort(httpPort)) return undefined;
  return { host, clientPort, peerPort, httpPort };
}

function parseObject(text: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(text);
    // Any object can be read as a record of unknown values.
    return typeof value === 'object' && value !== null
      ? (value as Readonly<Record<string, unknown>>)
      : undefined;
  } catch {
    // A peer can send anything, so treat invalid JSON as no address.
    return undefined;
  }
}

function isPort(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= 0xffff;
}
