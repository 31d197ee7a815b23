import type { MethodDefinition } from '@grpc/grpc-js';

const asIs = (bytes: Buffer): Buffer => bytes;

/**
 * Makes a method pass raw bytes, so that custom codecs can handle its messages and count invalid
 * ones.
 */
export function rawMethod<Q, R>(method: MethodDefinition<Q, R>): MethodDefinition<Buffer, Buffer> {
  return {
    ...method,
    requestSerialize: asIs,
    requestDeserialize: asIs,
    responseSerialize: asIs,
    responseDeserialize: asIs,
  };
}
