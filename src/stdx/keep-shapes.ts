const kept: object[] = [];

/**
 * Keeps a sample of each class whose instances all die when a program is idle. Without one, V8 then
 * discards the class's shape, and all compiled code that uses it (ADR 0015). A field that may hold a
 * fraction must hold one in the sample, or the shapes differ.
 */
export function keepShapes(...samples: readonly object[]): void {
  kept.push(...samples);
}
