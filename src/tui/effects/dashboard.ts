import type { NodeView } from '../../core/views/node-views.js';
import { actOnHints } from '../operations/act-on-hints.js';
import { actOnJob } from '../operations/act-on-job.js';
import { commandLine, type Act, type ActEnd } from '../operations/act.js';
import { ActionRunner } from '../operations/action-runner.js';
import type { Action, Command, Effect } from '../state/actions.js';
import { messageOf, withDeadline } from './deadline.js';
import { Follower } from './follower.js';
import { screenText } from '../screen/Screen.js';
import { JobWatch } from './job-watch.js';
import { KeyBrowser } from './key-browser.js';
import { commandsFor } from '../input/keymap.js';
import type { Keystroke } from '../input/keystrokes.js';
import { saveSnapshot } from './snapshot.js';
import { StorageWatch } from './storage-watch.js';
import type { SourceNode, TickSource, TrafficSwitch } from '../source.js';
import { shownFacts, type State } from '../state/state.js';
import type { Store } from '../state/store.js';
import type { Terminal } from '../terminal/terminal.js';
import type { Theme } from '../terminal/theme.js';
import { ViewWatch } from './view-watch.js';

const LOOK_UP_MS = 5000;
const LONGEST_INTERVAL_MS = 60_000;
const SHORTEST_INTERVAL_MS = 250;

export interface DashboardParts {
  readonly source: TickSource;
  readonly store: Store;
  readonly terminal: Terminal;
  readonly theme: Theme;
  readonly traffic?: TrafficSwitch | undefined;
  /** Where snapshots are saved. */
  readonly folder: string;
  /** Called once when the user quits. */
  quit(): void;
}

/** Turns keystrokes into state changes and side effects. */
export class Dashboard {
  readonly #parts: DashboardParts;
  readonly #follower: Follower;
  readonly #jobs: JobWatch;
  readonly #polled: ViewWatch;
  readonly #storage: StorageWatch;
  readonly #keys: KeyBrowser;
  readonly #runner: ActionRunner;
  /** The cluster command that is awaiting a reply. */
  #inFlight: string | undefined;

  constructor(parts: DashboardParts) {
    this.#parts = parts;
    const { source, store } = parts;
    this.#follower = new Follower({
      source,
      state: () => store.state,
      dispatch: (action) => {
        store.dispatch(action);
        // The viewed node is known only after its first tick.
        if (action.type === 'tick' || action.type === 'link') this.#refresh();
      },
    });
    const watchParts = {
      source,
      state: () => store.state,
      target: () => this.#follower.target,
      dispatch: (action: Action) => store.dispatch(action),
    };
    this.#jobs = new JobWatch(watchParts);
    this.#polled = new ViewWatch(watchParts);
    this.#storage = new StorageWatch(watchParts);
    this.#keys = new KeyBrowser(watchParts);
    this.#runner = new ActionRunner(watchParts);
  }

  /** Follows the cluster until stopped. */
  follow(): Promise<void> {
    return this.#follower.run();
  }

  stop(): void {
    this.#follower.stop();
    this.#jobs.stop();
    this.#polled.stop();
    this.#keys.stop();
    this.#runner.stop();
  }

  /** Applies keystrokes, and shows the result without waiting for the next frame. */
  readonly keystrokes = (keystrokes: readonly Keystroke[]): void => {
    // Update the time first, because a key's effect can depend on how long a prompt has been open.
    this.#parts.store.dispatch({ type: 'time' });
    try {
      for (const keystroke of keystrokes)
        for (const command of commandsFor(this.#parts.store.state, keystroke))
          this.#perform(command);
      this.#refresh();
    } catch (error) {
      this.#note(`the key failed because of a bug in kv: ${messageOf(error)}`, true);
    }
  };

  /** Fetches what the current view needs besides the ticks. */
  #refresh(): void {
    this.#jobs.refresh();
    this.#polled.refresh();
    this.#storage.refresh();
    this.#keys.refresh();
  }

  #perform(command: Command): void {
    if ('action' in command) this.#parts.store.dispatch(command.action, true);
    else this.#cause(command.effect);
  }

  #cause(effect: Effect): void {
    const { terminal } = this.#parts;
    switch (effect.type) {
      case 'quit':
        this.#parts.quit();
        break;
      case 'suspend':
        terminal.suspend();
        break;
      case 'repaint':
        terminal.repaint();
        break;
      case 'refetch':
        this.#follower.refetch();
        break;
      case 'copy':
        terminal.copy(effect.text);
        this.#note(`copied ${effect.text}`);
        break;
      case 'save':
        void this.#save();
        break;
      case 'toggle-traffic':
        void this.#toggleTraffic();
        break;
      case 'look-up':
        void this.#lookUp(effect.key);
        break;
      case 'act':
        void this.#act(effect.act);
        break;
      case 'node-action':
        void this.#runner.run(effect.action, effect.node);
        break;
      case 'confirm':
        this.#runner.confirm();
        break;
      case 'abandon':
        this.#runner.stop();
        break;
      case 'view-from':
        this.#viewFrom(effect.name);
        break;
      case 'set-interval':
        this.#setInterval(effect.intervalMs);
    }
  }

  #setInterval(wantedMs: number): void {
    const intervalMs = Math.min(LONGEST_INTERVAL_MS, Math.max(SHORTEST_INTERVAL_MS, wantedMs));
    this.#parts.store.dispatch({ type: 'interval', intervalMs }, true);
    this.#follower.refetch();
  }

  #note(text: string, bad = false): void {
    this.#parts.store.dispatch({ type: 'notice', text, bad }, true);
  }

  #viewFrom(name: string): void {
    const node = addressOf(this.#parts.store.state, name);
    if (node === undefined) {
      this.#note(`no node ${name}`, true);
      return;
    }
    this.#follower.view(node);
    this.#note(`switching to ${name}`);
  }

  async #act(act: Act): Promise<void> {
    if (this.#inFlight !== undefined) {
      this.#note(`wait: ${this.#inFlight} is still running`, true);
      return;
    }
    this.#inFlight = commandLine(act);
    this.#note(`${this.#inFlight} ...`);
    const { text, bad } = await this.#carryOut(act);
    this.#inFlight = undefined;
    this.#note(text, bad);
    this.#follower.refetch();
    this.#jobs.forget();
    this.#jobs.refresh();
  }

  #carryOut(act: Act): Promise<ActEnd> {
    const { source, store } = this.#parts;
    const nodes = shownNodes(store.state);
    if (act.of === 'hints') return actOnHints(act, source, nodes);
    return actOnJob(act, source, { nodes, target: this.#follower.target });
  }

  async #lookUp(key: string): Promise<void> {
    const { source, store } = this.#parts;
    store.dispatch({ type: 'lookup', lookup: { key, owners: undefined, error: undefined } }, true);
    // Ignore a reply that arrives after esc or after a lookup of another key.
    const isWanted = (): boolean => store.state.lookup?.key === key;
    try {
      const { namespace } = store.state.browse;
      const pending = source.owners(
        new TextEncoder().encode(key),
        this.#follower.target,
        namespace,
      );
      const owners = await withDeadline(pending, LOOK_UP_MS, 'no reply within 5 s');
      if (isWanted()) store.dispatch({ type: 'lookup', lookup: { key, owners, error: undefined } });
    } catch (error) {
      const lookup = { key, owners: undefined, error: messageOf(error) };
      if (isWanted()) store.dispatch({ type: 'lookup', lookup });
    }
  }

  async #toggleTraffic(): Promise<void> {
    const { store, traffic } = this.#parts;
    if (traffic === undefined) return;
    store.dispatch({ type: 'traffic', isOn: !traffic.isOn }, true);
    try {
      this.#note(traffic.isOn ? traffic.stop() : await traffic.start());
    } catch (error) {
      store.dispatch({ type: 'traffic', isOn: traffic.isOn });
      this.#note(`no traffic: ${messageOf(error)}`, true);
    }
  }

  async #save(): Promise<void> {
    const { store, theme, folder } = this.#parts;
    const { state } = store;
    try {
      const name = await saveSnapshot(state, screenText(state, theme), folder);
      this.#note(`saved ${name}.json and .txt`);
    } catch (error) {
      this.#note(`not saved: ${messageOf(error)}`, true);
    }
  }
}

function addressOf(state: State, wanted: string): SourceNode | undefined {
  const found = shownNodes(state).find(({ name }) => name === wanted);
  return found === undefined ? undefined : { name: found.name, address: found.address };
}

function shownNodes(state: State): readonly NodeView[] {
  return shownFacts(state).tick?.status.nodes ?? [];
}
