import { useFocusManager, useInput } from 'ink';
import { useEffect, useLayoutEffect, useSyncExternalStore, type ReactNode } from 'react';
import { frame } from './screen/Screen.js';
import { keystrokesOf, type Keystroke } from './input/keystrokes.js';
import type { Store } from './state/store.js';
import type { Theme } from './terminal/theme.js';

export interface AppProps {
  readonly store: Store;
  readonly theme: Theme;
  readonly onKeystrokes: (keystrokes: readonly Keystroke[]) => void;
  /** Draws the lines of a frame. */
  readonly onFrame: (lines: readonly string[]) => void;
}

/**
 * The dashboard's root component, which renders the state and forwards keystrokes.
 *
 * Lines bypass Ink's layout, which takes seven times as long as building them and caches every
 * string it measures.
 */
export function App({ store, theme, onKeystrokes, onFrame }: AppProps): ReactNode {
  const state = useSyncExternalStore(store.subscribe, store.shown);
  const { disableFocus } = useFocusManager();
  useEffect(disableFocus, [disableFocus]);
  useInput((input, key) => onKeystrokes(keystrokesOf(input, key)));
  const lines = frame(state, theme).map((line) => theme.paint(line));
  useLayoutEffect(() => onFrame(lines));
  return null;
}
