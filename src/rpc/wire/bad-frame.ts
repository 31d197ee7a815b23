/** Thrown for bytes that violate the `.proto` definition. The receiver closes the connection. */
export class BadFrame extends Error {
  override readonly name = 'BadFrame';
}

/** Decodes an infrequent message with generated code and converts its errors. @throws BadFrame */
export function generated<T>(bytes: Uint8Array, decode: (bytes: Uint8Array) => T): T {
  try {
    return decode(bytes);
  } catch (error) {
    if (error instanceof BadFrame) throw error;
    throw new BadFrame('a malformed nested message', { cause: error });
  }
}
