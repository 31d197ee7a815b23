const kept: object[] = [];

/**
 * Keeps a sample of each class whose instances all die when a program is idle. Without one, V8 then
 * discards the class's shape, and all compiled code that uses it (ADR 0015). A field that may hold a
 * fraction must hold one in the sample, or the shapes differ.
 */
export function keepShapes(...samples: readonly object[]): void {
  kept.push(...samples);
}

type FieldOf<T> = T extends unknown ? keyof T : never;
export type AllFields<T> = Record<FieldOf<T>, unknown>;

/**
 * Returns a function that copies values into one shape, however they were made. `blank` returns a
 * literal with every field.
 */
export function oneShape<T extends object>(blank: () => AllFields<T>): (value: T) => T {
  // V8 also discards code when a field first changes, or first holds a number.
  const sample = blank();
  for (const field of Object.keys(sample)) Reflect.set(sample, field, 0);
  keepShapes(sample);
  return (value) => Object.assign<object, T>(blank(), value);
}

/** Returns V8's one copy of a text. Code that has compared only such copies bails out at any other. */
export function interned(text: string): string {
  return Object.keys({ [text]: true })[0] ?? text;
}
