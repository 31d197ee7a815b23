import type { PeerLink } from '../../../src/env/transport.js';
import type { MeasuredEnv } from '../../../src/measures/thread-sampler.js';
import type { NodeRun } from '../../../src/sim/node-run.js';
import { replacing } from '../../../src/sim/run/replacing.js';
import type { SimCluster } from '../../../src/sim/sim-cluster.js';

/** Returns the methods to replace in a link from `run` to a peer. */
export type LinkFault = (link: PeerLink, run: NodeRun) => Partial<PeerLink>;

/** Returns a function that prepares a cluster, before it boots, to apply faults to every link. */
export function faultyLinks(...faults: readonly LinkFault[]): (cluster: SimCluster) => void {
  const launched = (run: NodeRun, env: MeasuredEnv): MeasuredEnv => ({
    ...env,
    transport: replacing(env.transport, {
      link: (address) =>
        faults.reduce(
          (link, fault) => ({ ...delegatingLink(link), ...fault(link, run) }),
          env.transport.link(address),
        ),
    }),
  });
  return (cluster) => {
    cluster.observer = { launched, up: () => undefined, failed: () => undefined };
  };
}

/** Acknowledges hints without delivering them, so that only a repair can supply a missed write. */
export const loseHints: LinkFault = (link) => ({
  data: (request, remainingMs, done) => {
    const isHint = request.kind === 'write' && request.background === true && !request.repair;
    if (isHint) done({ kind: 'written', stamp: { ms: 0, logical: 0 } });
    else link.data(request, remainingMs, done);
  },
});

/** A link that forwards every call, as a base for overriding some of them. */
function delegatingLink(link: PeerLink): PeerLink {
  return {
    address: link.address,
    state: () => link.state(),
    failure: () => link.failure(),
    remote: () => link.remote(),
    roundTripMs: () => link.roundTripMs(),
    queuedBytes: () => link.queuedBytes(),
    data: (request, remainingMs, done) => {
      link.data(request, remainingMs, done);
    },
    forward: (call, done) => {
      link.forward(call, done);
    },
    control: (request, remainingMs) => link.control(request, remainingMs),
    meta: (request, remainingMs) => link.meta(request, remainingMs),
    repair: (request, remainingMs) => link.repair(request, remainingMs),
    close: () => {
      link.close();
    },
  };
}
