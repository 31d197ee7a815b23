const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'] as const;
const PATTERN = /^(\d+(?:\.\d+)?) ?(B|[KMGTP]i?B?)?$/i;

/**
 * Parses a size such as `263 GiB`, `64MiB`, `64Mi`, `16k` or `512` into bytes. All units are
 * binary. Returns `undefined` for invalid input.
 */
export function parseSize(text: string): number | undefined {
  const parts = PATTERN.exec(text.trim());
  if (parts === null) return undefined;
  const unit = (parts[2] ?? 'B').toUpperCase();
  // Reject units such as `MB`, which could mean 10^6 or 2^20.
  if (unit.length === 2 && unit.endsWith('B')) return undefined;
  const power = UNITS.findIndex((name) => name.toUpperCase().startsWith(unit));
  return Math.round(Number(parts[1]) * 1024 ** power);
}

/** Formats a size with at least two significant digits: `9 B`, `1.4 KiB`, `263 GiB`. */
export function formatSize(bytes: number): string {
  let value = bytes;
  let power = 0;
  // Values from 1023.5 would round to 1024, so show them as 1.0 of the next unit.
  while (value >= 1023.5 && power < UNITS.length - 1) {
    value /= 1024;
    power += 1;
  }
  const digits = power > 0 && value < 9.95 ? 1 : 0;
  return `${value.toFixed(digits)} ${UNITS[power]!}`;
}

/** Formats a size in the largest unit that needs no rounding: `2MiB`, `1536KiB`. */
export function exactSize(bytes: number): string {
  const power = UNITS.findLastIndex((_, at) => at === 0 || bytes % 1024 ** at === 0);
  return `${bytes / 1024 ** power}${UNITS[power]!}`;
}

/** Adds sizes up to 8 PiB. No client can decode a message that holds a larger integer. */
export function safeSum(a: number, b: number): number {
  return Math.min(a + b, Number.MAX_SAFE_INTEGER);
}
