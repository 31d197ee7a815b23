import { badUsage } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { authorize } from '../../core/security/authorize.js';
import type { Caller } from '../../core/security/caller.js';
import type { Rule } from '../../rpc/access-rule.js';
import { FieldBudget, TooManyFields } from '../../rpc/wire/field-budget.js';

// gRPC decodes a request before any handler knows the caller, and 4 MiB of small fields would hold
// the event loop for seconds.

type Deserialize = (bytes: Buffer) => unknown;

/** A request that is decoded only once its caller is known. */
export class EncodedRequest {
  readonly #bytes: Buffer;
  readonly #deserialize: Deserialize;

  constructor(bytes: Buffer, deserialize: Deserialize) {
    this.#bytes = bytes;
    this.#deserialize = deserialize;
  }

  /**
   * Returns undefined if the rule refuses the caller whatever the request holds.
   * @throws KvError KV_USAGE
   */
  decodeFor(caller: Caller, rule: Rule, name: string): unknown {
    const needsRole = rule === 'change-cluster' || rule === 'administer';
    if (needsRole && !isSmall(this.#bytes) && authorize(caller, rule) !== undefined)
      return undefined;
    let fields: number = needsRole ? LIMITS.operatorRequestFields : LIMITS.requestFields;
    if ((name === 'Transact' || name === 'Commit') && caller.isAccepted())
      fields = LIMITS.transactionFields;
    try {
      return decodeWithin(fields, this.#bytes, this.#deserialize);
    } catch (cause) {
      const problem =
        cause instanceof TooManyFields
          ? `has more than ${fields} fields: send fewer entries at a time`
          : 'is malformed';
      throw badUsage(`the ${name} request ${problem}`, { cause });
    }
  }
}

/** Returns the decoder that gRPC gets for a method. Only the gate can finish an `EncodedRequest`. */
export function boundedDeserializer(deserialize: Deserialize, passesGate: boolean): Deserialize {
  return (bytes) =>
    passesGate && !isSmall(bytes)
      ? new EncodedRequest(bytes, deserialize)
      : decodeWithin(LIMITS.requestFields, bytes, deserialize);
}

/** A field takes at least two bytes. */
function isSmall(bytes: Buffer): boolean {
  return bytes.length <= 2 * LIMITS.requestFields;
}

function decodeWithin(fields: number, bytes: Buffer, deserialize: Deserialize): unknown {
  // A generated deserializer only passes its argument to `decode`, which also takes a reader.
  return deserialize(isSmall(bytes) ? bytes : (new FieldBudget(fields).readerOf(bytes) as never));
}
