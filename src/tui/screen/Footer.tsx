import { Box } from 'ink';
import type { ReactNode } from 'react';
import type { Binding } from '../input/binding.js';
import { globalBindings } from '../input/global-bindings.js';
import { completions } from '../input/prompt.js';
import { VIEW_BINDINGS } from '../input/view-bindings.js';
import { commandLine, consequence } from '../operations/act.js';
import type { Prompt, Sheet } from '../state/state.js';
import type { StateProps } from '../views/view.js';
import { Fitting, Line, Stack } from '../widgets/Boxes.js';
import { Rule } from '../widgets/Rule.js';
import { position, type Window } from '../widgets/scroll.js';
import { Text } from '../widgets/Text.js';

type FooterProps = StateProps & { readonly window: Window };

/** A rule with the filter and the scroll position, then the key hints or the prompt. */
export function Footer({ state, window }: FooterProps): ReactNode {
  const { confirmation, places, view, readOnly } = state;
  const effect = confirmation === undefined ? '' : consequence(confirmation);
  const { filter } = places[view];
  const filtering = filter !== '' && (
    <Text>
      filter <Text role="accent">{filter}</Text>
    </Text>
  );
  return (
    <Stack>
      <Rule
        title={effect === '' ? filtering : <Text role="warn">{effect}</Text>}
        note={`${readOnly ? 'actions off' : ''}  ${position(window)}`.trim()}
      />
      <LastLine state={state} window={window} />
    </Stack>
  );
}

function LastLine({ state, window }: FooterProps): ReactNode {
  const { confirmation, prompt, sheet, notice, now } = state;
  if (confirmation !== undefined)
    return (
      <Box paddingLeft={1} columnGap={2}>
        <Text role="accent">{commandLine(confirmation)}</Text>
        <Hint text="y confirm" />
        <Hint text="esc back" />
      </Box>
    );
  if (prompt !== undefined) return <PromptLine state={state} prompt={prompt} />;
  if (sheet !== undefined)
    return (
      <Box paddingLeft={1} columnGap={2}>
        <SheetStep step={sheet.step} isAtEnd={window.top + window.visible >= window.total} />
        {sheet.step.kind !== 'running' && <Hint text="esc back" />}
      </Box>
    );
  if (notice !== undefined && now.monoMs < notice.untilMs)
    return <Line role={notice.bad ? 'bad' : 'ok'}>{notice.text}</Line>;
  return <KeyHints state={state} />;
}

/** A key, which is the first word of the text, and what it does. It never shrinks. */
function Hint({ text }: { readonly text: string }): ReactNode {
  const [key, ...words] = text.split(' ');
  return (
    <Box flexShrink={0}>
      <Text>
        <Text role="bold">{key}</Text> <Text role="dim">{words.join(' ')}</Text>
      </Text>
    </Box>
  );
}

/** Says what a sheet waits for. */
function SheetStep({ step, isAtEnd }: Pick<Sheet, 'step'> & { readonly isAtEnd: boolean }) {
  switch (step.kind) {
    case 'menu':
      return <Text>press a letter to see its plan</Text>;
    case 'asking':
      if (!isAtEnd) return <Text role="warn">read to the end before you confirm: PgDn</Text>;
      if (step.name === undefined) return <Hint text="y confirm" />;
      return (
        <Text wrap="truncate-start">
          <Text role="warn">to proceed, type {step.name} and enter:</Text> {step.typed}
          <Text role="sel"> </Text>
        </Text>
      );
    case 'running':
    case 'planning':
      return <Text>{step.kind} ...</Text>;
    case 'done':
    case 'failed':
      return <Text role={step.kind === 'done' ? 'ok' : 'bad'}>{step.kind}</Text>;
    case 'reading':
      return null;
  }
}

const SIGNS = { filter: '/', command: ':', key: 'key: ', prefix: 'prefix: ' } as const;
/** More completions than this never fit. */
const MAX_COMPLETIONS = 40;

function PromptLine({ state, prompt }: StateProps & { readonly prompt: Prompt }): ReactNode {
  return (
    <Box paddingX={1}>
      <Box flexShrink={0}>
        <Text role="accent">{SIGNS[prompt.kind]}</Text>
      </Box>
      <Text wrap="truncate-start">
        {prompt.text}
        <Text role="sel"> </Text>
      </Text>
      {prompt.kind === 'command' && prompt.text.length < state.size.columns / 2 && (
        <Fitting flexGrow={1} flexBasis={0} columnGap={2} paddingLeft={2} paddingRight={0}>
          {completions(state, prompt)
            .slice(0, MAX_COMPLETIONS)
            .map((name) => (
              <Text key={name} role="dim">
                {name}
              </Text>
            ))}
        </Fitting>
      )}
    </Box>
  );
}

/** The keys of this view, most useful first. The one that quits is always shown. */
function KeyHints({ state }: StateProps): ReactNode {
  const own = VIEW_BINDINGS[state.view];
  const isOwn = ({ label }: Binding): boolean => own.some((one) => one.label === label);
  const hints = [...own, ...globalBindings(state).filter((one) => !isOwn(one))]
    .flatMap(({ hint, changes }) =>
      hint === undefined || (state.readOnly && changes) ? [] : [hint],
    )
    .sort(([a], [b]) => a - b)
    .map(([, text]) => <Hint key={text} text={text} />);
  return (
    <Box paddingRight={1}>
      <Fitting flexGrow={1} flexBasis={0} columnGap={2} paddingRight={2}>
        {hints.slice(0, -1)}
      </Fitting>
      {hints.at(-1)}
    </Box>
  );
}
