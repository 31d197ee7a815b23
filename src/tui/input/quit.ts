import type { Command } from '../state/actions.js';
import type { Binding } from './binding.js';
import { requestConfirmation } from './confirmation.js';
import type { State } from '../state/state.js';

const QUIT: Binding = {
  keystrokes: ['q'],
  label: 'q',
  text: 'quit; also ctrl-c',
  hint: [99, 'q quit'],
  run: quitCommand,
};

const STOP: Binding = {
  ...QUIT,
  text: 'quit and stop the local cluster; ctrl-c stops it without asking',
  hint: [99, 'q stop cluster'],
};

/** Returns the quit binding, whose label shows whether it stops the cluster. */
export function quitBinding({ stopsCluster }: State): Binding {
  return stopsCluster ? STOP : QUIT;
}

/** Quits, asking for confirmation if that would stop a cluster with clients. */
export function quitCommand(state: State): Command {
  return state.stopsCluster && hasClients(state)
    ? requestConfirmation({ of: 'cluster' })
    : { effect: { type: 'quit' } };
}

/** A node's rates cover 5 seconds, and its report arrives with a later tick. */
const OWN_RATE_MS = 8000;

/** Whether other clients are connected or sent requests in the last few seconds. */
function hasClients({ facts, now, isTrafficOn, ownRequestMs, browse }: State): boolean {
  const isSending = isTrafficOn === true || now.monoMs - (ownRequestMs ?? -Infinity) < OWN_RATE_MS;
  // The Keys view and the sample traffic each keep at most one session with a node.
  const ownSessions = Number(isTrafficOn === true) + Number(browse.namespaces.length > 0);
  return (facts.tick?.status.nodes ?? []).some(({ report, viewing }) => {
    if (report === undefined) return false;
    const { clientStreams, redis, reads, writes } = report;
    // The viewed node also counts the stream of ticks.
    if (clientStreams > ownSessions + Number(viewing) || (redis?.connections ?? 0) > 0) return true;
    return !isSending && reads.perSecond + writes.perSecond > 0;
  });
}
