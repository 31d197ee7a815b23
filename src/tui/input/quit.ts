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

/** The watched node counts the dashboard as a client. */
const OWN_STREAMS = 1;

/** Whether other clients are connected or sent requests in the last few seconds. */
function hasClients({ facts }: State): boolean {
  const reports = facts.tick?.status.nodes.flatMap(({ report }) => report ?? []) ?? [];
  const streams = reports.reduce((sum, { clientStreams }) => sum + clientStreams, 0);
  return (
    streams > OWN_STREAMS ||
    reports.some(({ reads, writes }) => reads.perSecond > 0 || writes.perSecond > 0)
  );
}
