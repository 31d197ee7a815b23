import type { ReactNode } from 'react';
import { formatLatency } from '../../../stdx/figures.js';
import { trendOf } from '../../state/history.js';
import { nodeRows } from '../../state/rows.js';
import { elapsedMs, shownFacts } from '../../state/state.js';
import { formatRate } from '../../text/format.js';
import { Clip, Line, Stack } from '../../widgets/Boxes.js';
import { Trend } from '../../widgets/Sparkline.js';
import { Text, useGlyphs, Word } from '../../widgets/Text.js';
import { nodeMark } from '../node-state.js';
import type { StateProps } from '../view.js';
import { Facts } from './Facts.js';
import { identityFacts, workFacts } from './node-facts.js';

interface NodePaneProps extends StateProps {
  readonly name: string | undefined;
  readonly width: number;
}

/** Shows the selected node beside the table of a wide screen. */
export function NodePane({ state, name = '', width }: NodePaneProps): ReactNode {
  const node = nodeRows(state).byName.get(name);
  const trend = trendOf(shownFacts(state).history, name);
  const size = { width: width - 19, showsMax: false };
  return (
    <Clip
      width={width + 1}
      flexShrink={0}
      borderStyle={useGlyphs().border}
      borderDimColor
      borderTop={false}
      borderBottom={false}
      borderRight={false}
      aria-hidden
    >
      {node && (
        <Stack rowGap={1}>
          <Line>
            <Word {...nodeMark(node)} /> <Text role="bold">{node.name}</Text>
          </Line>
          <Facts facts={identityFacts(node, elapsedMs(state))} wrap="wrap" />
          <Facts facts={workFacts(node, elapsedMs(state))} wrap="wrap" />
          <Stack>
            <Trend label="reads/s" samples={trend.reads} format={formatRate} {...size} />
            <Trend label="r p99" samples={trend.readP99} format={formatLatency} {...size} />
            <Trend label="writes/s" samples={trend.writes} format={formatRate} {...size} />
            <Trend label="w p99" samples={trend.writeP99} format={formatLatency} {...size} />
          </Stack>
          <Line role="dim" wrap="wrap">
            {node.reason}
          </Line>
        </Stack>
      )}
    </Clip>
  );
}
