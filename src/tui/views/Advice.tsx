import type { ReactNode } from 'react';
import { pasted } from '../text/advice.js';
import { Line } from '../widgets/Boxes.js';
import type { StateProps } from './view.js';

/** Suggests a command on a line of its own, so that it can be pasted. */
export function Advice({ state, command }: StateProps & { readonly command: string }): ReactNode {
  return <Line role="dim">try: {pasted(command, state)}</Line>;
}
