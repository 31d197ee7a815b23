/** Whom a stream serves. Anonymous callers count as one user. */
export interface StreamOwner {
  readonly user: string | undefined;
  readonly connection: string;
}

/** Adds up what each user holds, and each of a user's connections. */
export class Shares {
  total = 0;
  readonly #users = new Map<string | undefined, number>();
  readonly #connections = new Map<string, number>();

  add(owner: StreamOwner, amount: number): void {
    this.total += amount;
    addTo(this.#users, owner.user, amount);
    addTo(this.#connections, owner.connection, amount);
  }

  ofUser({ user }: StreamOwner): number {
    return this.#users.get(user) ?? 0;
  }

  ofConnection({ connection }: StreamOwner): number {
    return this.#connections.get(connection) ?? 0;
  }

  /** Sorts those who hold less first. */
  compare(a: StreamOwner, b: StreamOwner): number {
    return this.ofUser(a) - this.ofUser(b) || this.ofConnection(a) - this.ofConnection(b);
  }
}

function addTo<K>(sums: Map<K, number>, key: K, amount: number): void {
  const sum = (sums.get(key) ?? 0) + amount;
  if (sum === 0) sums.delete(key);
  else sums.set(key, sum);
}

/**
 * Picks the stream that must give its place to a newcomer: one of the user, or else of the
 * newcomer's other connection, that has the most. A lead of one is fair, or the two would take turns.
 */
export function displacedBy<S extends { readonly owner: StreamOwner }>(
  newcomer: StreamOwner,
  streams: readonly S[],
): S | undefined {
  const shares = new Shares();
  for (const { owner } of streams) shares.add(owner, 1);
  const leadOf = (owner: StreamOwner): number =>
    owner.user === newcomer.user
      ? shares.ofConnection(owner) - shares.ofConnection(newcomer)
      : shares.ofUser(owner) - shares.ofUser(newcomer);
  return streams
    .filter(({ owner }) => leadOf(owner) > 1)
    .sort((a, b) => shares.compare(b.owner, a.owner))[0];
}
