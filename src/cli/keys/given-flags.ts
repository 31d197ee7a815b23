import { shellQuote } from '../../stdx/shell-words.js';

/** Flags that a suggested command must repeat to act on the same data. */
const REPEATED_FLAGS: Readonly<Record<string, string>> = {
  namespace: '-n ',
  endpoint: '-e ',
  'dial-timeout': '--dial-timeout ',
  timeout: '--timeout ',
  ttl: '--ttl ',
  file: '--file ',
  'causal-context': '--causal-context ',
  // The value may look like a flag.
  value: '--value=',
};

/** A parsed command-line token. */
export interface Token {
  readonly type: 'arg' | 'flag';
  readonly flag?: string | undefined;
  readonly input: string;
}

/** Returns the given flags that identify the data, quoted for pasting: `-n orders`, `--ttl 1h`. */
export function givenFlags(tokens: readonly Token[]): readonly string[] {
  return tokens.flatMap(({ flag, input }) => {
    const name = flag === undefined ? undefined : REPEATED_FLAGS[flag];
    return name === undefined ? [] : [`${name}${shellQuote(input)}`];
  });
}

/** Keeps the given flags that a suggested read accepts. */
export function readFlags(given: readonly string[]): readonly string[] {
  return given.filter((flag) => /^-[ne] /.test(flag));
}
