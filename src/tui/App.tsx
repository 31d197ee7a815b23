import { useFocusManager, useInput, useStdout, type Key } from 'ink';
import { useCallback, useEffect, useSyncExternalStore, type ReactNode } from 'react';
import { keystrokesOf, type Keystroke } from './input/keystrokes.js';
import { Screen } from './screen/Screen.js';
import type { Store } from './state/store.js';
import type { Terminal } from './terminal/terminal.js';
import type { Theme } from './terminal/theme.js';

interface AppProps {
  readonly store: Store;
  readonly theme: Theme;
  readonly terminal: Terminal;
  readonly onKeystrokes: (keystrokes: readonly Keystroke[]) => void;
}

/** The dashboard's root component, which renders the store's state and forwards keystrokes. */
export function App({ store, theme, terminal, onKeystrokes }: AppProps): ReactNode {
  const state = useSyncExternalStore(store.subscribe, store.shown);
  const { disableFocus } = useFocusManager();
  const { write } = useStdout();
  useEffect(disableFocus, [disableFocus]);
  useEffect(() => terminal.repaintWith(write), [terminal, write]);
  useInput(
    useCallback(
      (input: string, key: Key) => onKeystrokes(keystrokesOf(input, key)),
      [onKeystrokes],
    ),
  );
  return <Screen state={state} theme={theme} />;
}
