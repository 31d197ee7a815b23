import { utf8Encode } from '../stdx/bytes.js';

/** A reply, independent of the protocol version. Bytes are a bulk string, and numbers are integers. */
export type Reply =
  | null
  | number
  | bigint
  | Uint8Array
  | readonly Reply[]
  | { readonly kind: 'status'; readonly text: string }
  | ErrorReply
  /** Keys and values in turn. RESP2 sends them as an array. */
  | { readonly kind: 'map'; readonly items: readonly Reply[] }
  /** RESP2 sends it as a bulk string. The format has three characters, and is `txt` by default. */
  | { readonly kind: 'verbatim'; readonly text: string; readonly format?: string }
  /** Only scripts return these. RESP2 sends an array, an integer and a bulk string. */
  | { readonly kind: 'set'; readonly items: readonly Reply[] }
  | { readonly kind: 'boolean'; readonly value: boolean }
  | { readonly kind: 'double' | 'big-number'; readonly text: string }
  /** A message of a subscription. RESP2 sends it as an array. */
  | { readonly kind: 'push'; readonly items: readonly Reply[] }
  | { readonly kind: 'null-array' };

export interface ErrorReply {
  readonly kind: 'error';
  /** Starts with the error's prefix, such as `ERR`. */
  readonly text: string;
  /** Redis might have run the command, so a transaction or script must not go on without it. */
  readonly isKvLimit?: true;
}

export const OK: Reply = { kind: 'status', text: 'OK' };

const ERROR_LENGTH_MAX = 2_048;
const ERROR_END_LENGTH = 128;

/** Builds an error. A long text loses its middle, because it may repeat a client's input. */
export function errorReply(text: string): ErrorReply {
  if (text.length <= ERROR_LENGTH_MAX) return { kind: 'error', text };
  const start = text.slice(0, ERROR_LENGTH_MAX - ERROR_END_LENGTH - '...'.length);
  return { kind: 'error', text: `${start}...${text.slice(-ERROR_END_LENGTH)}` };
}

/** Builds the error for a command that only kv refuses. */
export function limitReply(text: string): ErrorReply {
  return { isKvLimit: true, ...errorReply(text) };
}

/** Builds a map. Its names and texts become bulk strings. */
export function mapReply(fields: Readonly<Record<string, Reply | string>>): Reply {
  const items = Object.entries(fields).flat();
  return {
    kind: 'map',
    items: items.map((one) => (typeof one === 'string' ? utf8Encode(one) : one)),
  };
}

export function isErrorReply(reply: unknown): reply is ErrorReply {
  return typeof reply === 'object' && reply !== null && 'kind' in reply && reply.kind === 'error';
}
