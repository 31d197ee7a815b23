import { shownFacts, TABBED_VIEWS, type State, type ViewName } from '../state/state.js';
import { eventsView } from './Events.js';
import { gossipView } from './gossip/Gossip.js';
import { helpView } from './Help.js';
import { hintsView } from './hints/Hints.js';
import { hotView } from './Hot.js';
import { jobsView } from './jobs/Jobs.js';
import { keysView } from './Keys.js';
import { nodeView } from './node/Node.js';
import { overviewView } from './overview/Overview.js';
import { ringView } from './ring/Ring.js';
import { routersView } from './Routers.js';
import { selectedIndex, type View } from './view.js';

const VIEWS: Readonly<Record<ViewName, View>> = {
  overview: overviewView,
  ring: ringView,
  gossip: gossipView,
  node: nodeView,
  hints: hintsView,
  jobs: jobsView,
  events: eventsView,
  hot: hotView,
  routers: routersView,
  keys: keysView,
  help: helpView,
};

/** The tabs in order, labelled with their shortcut keys. */
const TABS: readonly { readonly view: ViewName; readonly label: string }[] = TABBED_VIEWS.map(
  (view, i) => ({
    view,
    label: `${(i + 1) % 10}${view.slice(0, 1).toUpperCase()}${view.slice(1)}`,
  }),
);

/** Returns the tabs to show. A cluster without routers has no tab for them. */
export function tabsOf(state: State): typeof TABS {
  const hasRouters = shownFacts(state).tick?.status.routers !== undefined;
  return TABS.filter(({ view }) => view !== 'routers' || hasRouters || state.view === view);
}

export function currentView(state: State): View {
  return VIEWS[state.view];
}

/** Id of the selected row in the current view. */
export function selectedId(state: State): string | undefined {
  const ids = currentView(state).ids(state);
  const index = selectedIndex(state.places[state.view], ids);
  return index === undefined ? undefined : ids[index];
}
