import type { Metadata, MethodDefinition } from '@grpc/grpc-js';
import type { ClaimedCaller } from '../core/security/routed-caller.js';

/** The request header in which a router names its client: the address, a space and the proof. */
const CALLER_HEADER = 'kv-caller-bin';

/** A method, and the client for whom a router calls it. */
export interface RoutedMethod<Q, R> extends MethodDefinition<Q, R> {
  readonly caller?: ClaimedCaller | undefined;
}

export function setClaim(headers: Metadata, { address, key }: ClaimedCaller): void {
  headers.set(CALLER_HEADER, Buffer.from(`${address} ${key}`));
}

/** Returns the client that a call claims to be for, if any. */
export function claimIn(headers: Metadata): ClaimedCaller | undefined {
  const text = headers.get(CALLER_HEADER)[0]?.toString();
  if (text === undefined) return undefined;
  const space = text.indexOf(' ');
  return { address: text.slice(0, Math.max(0, space)), key: text.slice(space + 1) };
}
