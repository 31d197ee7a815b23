import { useStdout } from 'ink';
import { Component, useEffect, useSyncExternalStore, type ReactNode } from 'react';
import { messageOf } from './effects/deadline.js';
import { Screen } from './screen/Screen.js';
import type { Store } from './state/store.js';
import type { Terminal } from './terminal/terminal.js';
import type { Theme } from './terminal/theme.js';
import type { StateProps } from './views/view.js';
import { Clip, Empty } from './widgets/Boxes.js';

interface AppProps {
  readonly store: Store;
  readonly theme: Theme;
  readonly terminal: Terminal;
}

/** The dashboard's root component, which renders the store's state. */
export function App({ store, theme, terminal }: AppProps): ReactNode {
  const state = useSyncExternalStore(store.subscribe, store.shown);
  const { write } = useStdout();
  useEffect(() => terminal.repaintWith(write), [terminal, write]);
  return (
    <ErrorBoundary state={state}>
      <Screen state={state} theme={theme} />
    </ErrorBoundary>
  );
}

interface Attempt extends Partial<StateProps> {
  readonly problem?: string | undefined;
}

/** Shows an error in place of the screen that threw it, and tries again with the next state. */
class ErrorBoundary extends Component<StateProps & { readonly children: ReactNode }, Attempt> {
  override state: Attempt = {};

  static getDerivedStateFromError(error: unknown): Attempt {
    return { problem: messageOf(error) };
  }

  static getDerivedStateFromProps({ state }: StateProps, last: Attempt): Attempt {
    return state === last.state ? last : { state, problem: undefined };
  }

  override render(): ReactNode {
    const { problem } = this.state;
    if (problem === undefined) return this.props.children;
    const { size, view, stopsCluster } = this.props.state;
    return (
      <Clip width={size.columns} height={size.rows}>
        <Empty role="bad">
          The {view} view failed because of a bug in kv: {problem}
        </Empty>
        <Empty>
          The cluster is not affected. Press esc, then a digit for another view; ctrl-c{' '}
          {stopsCluster ? 'stops the cluster' : 'quits'}.
        </Empty>
      </Clip>
    );
  }
}
