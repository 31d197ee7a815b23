/** Thrown for bytes that violate the `.proto` definition. The receiver closes the connection. */
export class BadFrame extends Error {
  override readonly name = 'BadFrame';
}
