import { Box, renderToString } from 'ink';
import type { ReactNode } from 'react';
import { joinCells } from '../../host/text-width.js';
import { pageOf } from '../input/sheet.js';
import { bodyArea, MIN_SIZE, tooSmall } from '../state/layout.js';
import { isStale, shownFacts, type Size, type State } from '../state/state.js';
import { withCutMarks, type Theme } from '../terminal/theme.js';
import { Help } from '../views/Help.js';
import { NodePane } from '../views/node/NodePane.js';
import { currentList, selectedId, VIEWS } from '../views/registry.js';
import type { StateProps } from '../views/view.js';
import { Clip, Empty } from '../widgets/Boxes.js';
import { Text, ThemeContext, Tint } from '../widgets/Text.js';
import { Footer } from './Footer.js';
import { Header } from './Header.js';
import { SheetView } from './SheetView.js';

/** The whole screen, which always has the size of the terminal. */
export function Screen({ state, theme }: StateProps & { readonly theme: Theme }): ReactNode {
  const { size, sheet } = state;
  if (tooSmall(size)) return <TooSmall {...size} />;
  const { window } = sheet === undefined ? currentList(state).table : pageOf(state, sheet);
  const { width, height, pane } = bodyArea(state);
  return (
    <ThemeContext value={theme}>
      <Box flexDirection="column" width={size.columns} height={size.rows}>
        <Header state={state} />
        <Tint value={isStale(state) ? 'dim' : undefined}>
          <Box height={height} flexShrink={0}>
            <Clip width={width} flexShrink={0}>
              <Body state={state} />
            </Clip>
            {pane > 0 && <NodePane state={state} name={selectedId(state)} width={pane} />}
          </Box>
        </Tint>
        <Footer state={state} window={window} />
      </Box>
    </ThemeContext>
  );
}

/** Renders the screen outside a terminal. The text has style sequences. */
export function screenText(state: State, theme: Theme): string {
  const { columns } = state.size;
  const text = renderToString(<Screen state={state} theme={theme} />, { columns });
  return withCutMarks(joinCells(text), theme);
}

function Body({ state }: StateProps): ReactNode {
  const { sheet, view, link } = state;
  const { tick } = shownFacts(state);
  const View = VIEWS[view].Body;
  if (sheet !== undefined) return <SheetView state={state} sheet={sheet} />;
  if (view === 'help') return <Help state={state} />;
  if (tick !== undefined) return <View state={state} tick={tick} />;
  if (link.kind === 'lost') return <Empty>no node has replied yet; retrying</Empty>;
  return <Empty>connecting to {link.node ?? 'the cluster'}</Empty>;
}

function TooSmall({ columns, rows }: Size): ReactNode {
  const need = `need ${MIN_SIZE.columns}x${MIN_SIZE.rows}`;
  const have = `have ${columns}x${rows}`;
  const long = `terminal too small: ${need}, ${have}`;
  return (
    <Clip width={columns} height={rows}>
      {(long.length <= columns ? [long] : [need, have]).map((text) => (
        <Text key={text}>{text.slice(0, columns)}</Text>
      ))}
    </Clip>
  );
}
