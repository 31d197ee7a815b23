import { Box } from 'ink';
import type { ReactNode } from 'react';
import { formatSize } from '../../../stdx/size.js';
import { bodyArea } from '../../state/layout.js';
import { shownFacts } from '../../state/state.js';
import { ratesOf } from '../../state/tracks.js';
import { Clip, Field, Paragraph, Stack } from '../../widgets/Boxes.js';
import { Rule } from '../../widgets/Rule.js';
import { largest, Sparkline } from '../../widgets/Sparkline.js';
import { Text } from '../../widgets/Text.js';
import type { JobRow } from '../../state/job-rows.js';
import { Advice } from '../Advice.js';
import type { StateProps } from '../view.js';

/** In a large cluster, a plan can wait for hundreds of nodes. */
const MAX_WARNING_ROWS = 3;

export interface DetailProps extends StateProps {
  readonly row: JobRow;
  /** The height of the details. */
  readonly rows: number;
}

interface JobDetailProps extends DetailProps {
  /** Must be read-only, because the user may paste the line into a shell. */
  readonly command: string;
  /** The most important lines first, because a short screen hides the rest. */
  readonly children: ReactNode;
}

/** Frames a job's details with its name and a suggested command. */
export function JobDetail({ state, row, rows, command, children }: JobDetailProps): ReactNode {
  const title = (
    <Text>
      <Text role="bold">{row.id}:</Text> {row.about}
    </Text>
  );
  return (
    <Stack height={rows}>
      <Rule title={title} />
      <Clip>{children}</Clip>
      <Advice state={state} command={command} />
    </Stack>
  );
}

interface WarningProps extends StateProps {
  readonly text: string | undefined;
  readonly role?: 'warn' | 'bad';
}

/** Wraps a job's obstacle, because its end usually says what to do. */
export function Warning({ state, text, role = 'warn' }: WarningProps): ReactNode {
  if (text === undefined) return null;
  const width = bodyArea(state).width - 4;
  return (
    <Box paddingLeft={1} flexShrink={0}>
      <Field width={2}>!</Field>
      <Paragraph text={text} role={role} width={width} maxRows={MAX_WARNING_ROWS} />
    </Box>
  );
}

/** A job's rate over time. It stays even when no data is moving, to keep the layout stable. */
export function Rate({ state, id }: StateProps & { readonly id: string }): ReactNode {
  const rates = ratesOf(shownFacts(state).tracks.get(id));
  return (
    <Box paddingLeft={1} columnGap={1} flexShrink={0}>
      <Text role="dim">rate</Text>
      <Sparkline samples={rates} width={Math.min(60, bodyArea(state).width - 26)} />
      <Text role="dim">max {formatSize(largest(rates))}/s</Text>
    </Box>
  );
}
