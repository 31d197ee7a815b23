interface MaybeTerminal {
  readonly isTTY?: boolean | undefined;
}

/** The dashboard's input and output. */
export interface Streams {
  readonly stdin: MaybeTerminal;
  readonly stdout: MaybeTerminal;
}

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * Returns the reason the dashboard cannot run here, if any. Has no imports, so it can be called
 * before Ink loads.
 */
export function terminalProblem(streams: Streams, env: Environment): string | undefined {
  if (streams.stdin.isTTY !== true) return 'standard input is not a terminal';
  if (streams.stdout.isTTY !== true) return 'standard output is not a terminal';
  if (env['TERM'] === 'dumb') return 'TERM is dumb: this terminal cannot move the cursor';
  return undefined;
}
