import { errorMessage } from '../../stdx/as-error.js';
import { shellQuote } from '../../stdx/shell-words.js';
import { pasted } from '../text/advice.js';
import type { NodeAction } from './node-actions.js';
import type { Sheet } from '../state/state.js';
import type { WatchParts } from '../effects/watch-parts.js';

/** Takes one action on a node from its plan, through the confirmation, to its result. */
export class ActionRunner {
  readonly #parts: WatchParts<'requireOperator' | 'command'>;
  #abandoned = new AbortController();
  #answer = Promise.withResolvers<undefined>();

  constructor(parts: WatchParts<'requireOperator' | 'command'>) {
    this.#parts = parts;
  }

  confirm(): void {
    this.#answer.resolve(undefined);
  }

  /** Abandons the action. If it is not confirmed yet, it never runs. */
  stop(): void {
    this.#abandoned.abort();
    this.#answer.resolve(undefined);
  }

  /** Never rejects. */
  async run(action: NodeAction, node: string): Promise<void> {
    const { source, state, target, dispatch } = this.#parts;
    const { signal } = (this.#abandoned = new AbortController());
    const status = state().facts.tick?.status;
    if (status === undefined) return;
    const args = action.args(node, status);
    const command = ['kv', ...action.id.split(':'), ...args.map(shellQuote)].join(' ');
    const head = [`$ ${pasted(command, state())}`, action.effect, ''];
    let output = '';
    const show = (step: Sheet['step']): void => {
      const lines = [...head, ...output.trimEnd().split('\n')];
      const sheet = { title: `${node}: ${action.name}`, lines, top: 0, step };
      if (!signal.aborted) dispatch({ type: 'sheet', sheet });
    };
    const confirm = async (): Promise<void> => {
      signal.throwIfAborted();
      this.#answer = Promise.withResolvers();
      show({ kind: 'asking', name: action.isFinal === true ? node : undefined, typed: '' });
      await this.#answer.promise;
      signal.throwIfAborted();
      output = '';
      show({ kind: 'running' });
    };
    const print = (text: string): void => void (output += text);
    const call = { id: action.id, width: state().size.columns - 2, print, confirm, signal };
    const run = (...flags: string[]): Promise<boolean> =>
      source.command({ args: [...args, ...flags], ...call }, target());
    show({ kind: 'planning' });
    try {
      await source.requireOperator(target());
      if (action.plan === 'dry-run') await run('--dry-run');
      if (action.plan !== 'asks') await confirm();
      const isDone = await run();
      if (isDone) print(action.next ?? '');
      show({ kind: isDone ? 'done' : 'failed' });
    } catch (error) {
      // The reason comes first, because a refused plan may fill the screen.
      output = `Error: ${errorMessage(error)}\n\n${output}`;
      show({ kind: 'failed' });
    }
  }
}
