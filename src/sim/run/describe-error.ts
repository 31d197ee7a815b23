/** Formats an error's message and top stack frames as one line. */
export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const at = error.stack
    ?.split('\n')
    .slice(1, 4)
    .map((line) => line.trim())
    .join(' ');
  return `${error.name}: ${error.message}${at === undefined ? '' : ` (${at})`}`;
}
