import type { ReactNode } from 'react';
import { shownFacts, TABBED_VIEWS, type State, type ViewName } from '../state/state.js';
import { eventList, Events } from './Events.js';
import { Gossip, gossipList } from './gossip/Gossip.js';
import { Help, helpList } from './Help.js';
import { hintList, Hints } from './hints/Hints.js';
import { Hot, hotList } from './Hot.js';
import { jobList, Jobs } from './jobs/Jobs.js';
import { keyList, Keys } from './Keys.js';
import { Latency, latencyList } from './Latency.js';
import { Node, peerList } from './node/Node.js';
import { Overview, overviewList } from './overview/Overview.js';
import { Ring, ringList } from './ring/Ring.js';
import { routerList, Routers } from './Routers.js';
import type { ListOutline, ViewProps } from './view.js';

/** One screen of the dashboard: its component, and the list that the keys move through. */
interface View {
  readonly Body: (props: ViewProps) => ReactNode;
  readonly list: (state: State) => ListOutline;
}

export const VIEWS: Readonly<Record<ViewName, View>> = {
  overview: { Body: Overview, list: overviewList },
  ring: { Body: Ring, list: ringList },
  gossip: { Body: Gossip, list: gossipList },
  node: { Body: Node, list: peerList },
  hints: { Body: Hints, list: hintList },
  jobs: { Body: Jobs, list: jobList },
  events: { Body: Events, list: eventList },
  hot: { Body: Hot, list: hotList },
  routers: { Body: Routers, list: routerList },
  keys: { Body: Keys, list: keyList },
  latency: { Body: Latency, list: latencyList },
  help: { Body: Help, list: helpList },
};

/** The tabs in order, labelled with their shortcut keys. */
const TABS: readonly { readonly view: ViewName; readonly label: string }[] = [
  ...TABBED_VIEWS.map((view, i) => ({
    view,
    label: `${(i + 1) % 10}${view.slice(0, 1).toUpperCase()}${view.slice(1)}`,
  })),
  { view: 'latency', label: '%Latency' },
];

/** Returns the tabs to show. A cluster without routers has no tab for them. */
export function tabsOf(state: State): typeof TABS {
  const hasRouters = shownFacts(state).tick?.status.routers !== undefined;
  return TABS.filter(({ view }) => view !== 'routers' || hasRouters || state.view === view);
}

export function currentList(state: State): ListOutline {
  return VIEWS[state.view].list(state);
}

/** Id of the selected row in the current view. */
export function selectedId(state: State): string | undefined {
  const { ids, table } = currentList(state);
  return ids[table.selected ?? 0];
}
