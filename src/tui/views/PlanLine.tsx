import { Box } from 'ink';
import type { ReactNode } from 'react';
import { planProgress } from '../../core/rebalance/plan-progress.js';
import type { StatusView } from '../../core/views/status-views.js';
import { changesText, planParts, waitingText } from '../../wording/plan-text.js';
import { Fitting, Line } from '../widgets/Boxes.js';
import { Text } from '../widgets/Text.js';

/** Summarises the running plan or staged changes, if any. */
export function PlanLine({ status }: { readonly status: StatusView }): ReactNode {
  const { plan, staged, nodes } = status;
  if (plan === undefined)
    return staged.length > 0 && <Line role="warn">{waitingText(staged)}</Line>;
  const reports = nodes.map(({ report }) => report?.planReport);
  const [head, step, ...rest] = planParts(plan, reports);
  const share = planProgress(plan, reports).share === undefined ? undefined : rest.shift();
  return (
    <Fitting>
      <Text>
        <Text role="bold">{head}</Text>: {changesText(plan.changes)}
      </Text>
      <Text role="info">{step}</Text>
      {share !== undefined && <Text>{share}</Text>}
      {/* The reason for a wait may be long, so it takes the room that is left. */}
      <Box flexBasis={14} flexGrow={1}>
        <Text role={plan.paused ? 'warn' : 'dim'}>{rest.join(', ')}</Text>
      </Box>
    </Fitting>
  );
}
