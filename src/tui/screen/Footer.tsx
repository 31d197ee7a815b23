import { clipText, textWidth } from '../../host/text-width.js';
import { commandLine, consequence, type PendingAction } from '../operations/act.js';
import type { Binding } from '../input/binding.js';
import { globalBindings } from '../input/global-bindings.js';
import { clean, clip, joinFitting, lineWidth, span, justify, type Line } from '../text/span.js';
import { completions } from '../input/prompt.js';
import { sheetKeyLine } from '../input/sheet.js';
import type { Prompt, State } from '../state/state.js';
import type { Theme } from '../terminal/theme.js';
import { VIEW_BINDINGS } from '../input/view-bindings.js';
import { rule } from '../widgets/Rule.js';
import { position, type Window } from '../widgets/scroll.js';

/** Renders the two footer lines: the scroll position, then the key hints or the prompt. */
export function footLines(state: State, window: Window, theme: Theme): readonly Line[] {
  const { columns } = state.size;
  return [positionRule(state, window, theme), lastLine(state, columns, theme)];
}

function positionRule(state: State, window: Window, theme: Theme): Line {
  const title = ruleTitle(state, theme);
  const shown = `${state.readOnly ? 'actions off' : ''}  ${position(window)}`.trim();
  const note: Line | undefined = shown === '' ? undefined : [span(shown)];
  return rule(state.size.columns, theme.glyphs, { title, note });
}

/** Returns the effect of the operation awaiting confirmation, or else the active filter. */
function ruleTitle(
  { confirmation, places, view, size }: State,
  { glyphs }: Theme,
): Line | undefined {
  const shown = confirmation === undefined ? '' : consequence(confirmation);
  if (shown !== '') return [span(clipText(shown, size.columns - 6, glyphs.cut), 'warn')];
  const { filter } = places[view];
  return filter === '' ? undefined : [span('filter '), span(clean(filter), 'accent')];
}

function lastLine(state: State, width: number, theme: Theme): Line {
  if (state.confirmation !== undefined) return confirmationLine(state.confirmation, width, theme);
  if (state.prompt !== undefined) return promptLine(state, state.prompt, width);
  if (state.sheet !== undefined) return sheetKeyLine(state.sheet);
  const { notice, now } = state;
  if (notice !== undefined && now.monoMs < notice.untilMs) {
    return clip(
      [span(` ${clean(notice.text)}`, notice.bad ? 'bad' : 'ok')],
      width,
      theme.glyphs.cut,
    );
  }
  return keyLine(state, width);
}

/** Renders the command to confirm. The keys stay visible even if the command is truncated. */
function confirmationLine(confirmation: PendingAction, width: number, theme: Theme): Line {
  const keys: Line = [
    span(' y', 'bold'),
    span(' confirm  ', 'dim'),
    span('esc', 'bold'),
    span(' back', 'dim'),
  ];
  const room = width - lineWidth(keys) - 2;
  const text = clip([span(commandLine(confirmation), 'accent')], room, theme.glyphs.cut);
  return [span(' '), ...text, span(' '), ...keys];
}

const SIGNS = { filter: '/', command: ':', key: 'key: ', prefix: 'prefix: ' } as const;

function promptLine(state: State, prompt: Prompt, width: number): Line {
  const sign = ` ${SIGNS[prompt.kind]}`;
  const room = width - textWidth(sign) - 2;
  const text = clean(prompt.text);
  // Keep the end of a long line visible, because the cursor is there.
  let shown = text;
  while (textWidth(shown) > room) shown = shown.slice(1);
  const typed: Line = [span(sign, 'accent'), span(shown), span(' ', 'sel')];
  const left = width - lineWidth(typed) - 2;
  const endings = completions(state, prompt).map((name): Line => [span(name, 'dim')]);
  return left < 10 ? typed : [...typed, span('  '), ...joinFitting(endings, left, 2)];
}

/** Renders the key hints for this view, dropping low-priority ones that do not fit. */
function keyLine(state: State, width: number): Line {
  const own = VIEW_BINDINGS[state.view];
  const global = globalBindings(state).filter(({ label }) =>
    own.every((one) => one.label !== label),
  );
  const bindings = [...own, ...global].filter(
    ({ hint, changes }) => hint !== undefined && !(state.readOnly && changes === true),
  );
  const sorted = bindings.sort((a, b) => rankOf(a) - rankOf(b));
  const quit = sorted.at(-1);
  const end = quit === undefined ? [] : [...hintLine(quit), span(' ')];
  const room = width - lineWidth(end) - 3;
  return justify(
    [span(' '), ...joinFitting(sorted.slice(0, -1).map(hintLine), room, 2)],
    end,
    width,
  );
}

function rankOf({ hint }: Binding): number {
  return hint?.[0] ?? 0;
}

function hintLine({ hint }: Binding): Line {
  const [key = '', ...words] = (hint?.[1] ?? '').split(' ');
  return [span(key, 'bold'), span(` ${words.join(' ')}`, 'dim')];
}
