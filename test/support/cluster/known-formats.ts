import type { Transport } from '../../../src/env/transport.js';
import type { ClusterObserver } from '../../../src/sim/sim-cluster.js';

/** Makes each named node claim, from its next start, to know metadata formats only up to its own. */
export function knownFormats(formats: ReadonlyMap<string, number>): ClusterObserver {
  return {
    launched: ({ machine }, env) => {
      const format = formats.get(machine.name);
      if (format === undefined) return env;
      const transport: Transport = {
        start: (handler, hello) => env.transport.start(handler, () => ({ ...hello(), format })),
        link: (address) => env.transport.link(address),
        close: () => env.transport.close(),
      };
      return { ...env, transport };
    },
    up: () => undefined,
    failed: () => undefined,
  };
}
