/** The only source of randomness outside the I/O adapters. Seeded in the simulator. */
export interface Random {
  /** An integer in [0, 2^32). */
  nextU32(): number;
  /** A number in [0, 1). */
  nextFloat(): number;
  /**
   * Returns random bytes. Cryptographically secure in production, because identities are made from
   * them.
   */
  bytes(length: number): Uint8Array;
}
