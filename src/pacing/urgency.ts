/** The highest urgency that several sources claim, from 0 to 1. A claim lapses unless it is renewed. */
export class Urgency {
  readonly #claims = new Map<unknown, { readonly level: number; readonly untilMs: number }>();

  /** Replaces the source's last claim. */
  claim(source: unknown, level: number, untilMs: number): void {
    if (level > 0) this.#claims.set(source, { level: Math.min(1, level), untilMs });
    else this.#claims.delete(source);
  }

  at(nowMs: number): number {
    let highest = 0;
    for (const [source, { level, untilMs }] of this.#claims)
      if (nowMs < untilMs) highest = Math.max(highest, level);
      else this.#claims.delete(source);
    return highest;
  }
}
