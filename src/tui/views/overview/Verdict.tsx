import { Box } from 'ink';
import type { ReactNode } from 'react';
import { countByWord } from '../../../core/views/node-views.js';
import type { StatusView } from '../../../core/views/status-views.js';
import { formatSize } from '../../../stdx/size.js';
import { countOf } from '../../../stdx/wording.js';
import { centreVerdicts, operationsVerdict, unservedText } from '../../../wording/verdict.js';
import { StackedBar } from '../../widgets/Bar.js';
import { Fitting } from '../../widgets/Boxes.js';
import { Text, useGlyphs } from '../../widgets/Text.js';
import { stateRole } from '../node-state.js';

/** The room that the text before the bar of ranges usually takes. */
const TEXT_CELLS = 92;

interface VerdictProps {
  readonly status: StatusView;
  readonly width: number;
}

/** The height of `Verdict`. */
export function verdictRows(status: StatusView): number {
  return centreVerdicts(status).length === 0 ? 2 : 3;
}

/**
 * Membership and ring agreement, then replica availability. Several data centres get a third line,
 * with their latency and what works here.
 */
export function Verdict({ status, width }: VerdictProps): ReactNode {
  const centres = centreVerdicts(status);
  const verdict = operationsVerdict(status);
  return (
    <>
      <Members status={status} />
      <Ranges status={status} width={width} />
      {centres.length > 0 && (
        <Fitting>
          {/* A problem comes first, so that a narrow screen does not drop it. */}
          {(verdict.role === 'ok' ? centres : [verdict, ...centres]).map(({ text, role }, at) => (
            <Text key={at} role={role === 'ok' ? undefined : role}>
              {text}
            </Text>
          ))}
        </Fitting>
      )}
    </>
  );
}

function Members({ status }: Pick<VerdictProps, 'status'>): ReactNode {
  const { nodes, ring, voters, opened } = status;
  const hasMajority = voters.alive * 2 > voters.total;
  const alive = (
    <Text>
      voters{' '}
      <Text role={hasMajority ? undefined : 'bad'}>
        {voters.alive} of {voters.total}
      </Text>
    </Text>
  );
  return (
    <Fitting>
      <Text>
        {countOf(nodes.length, 'node')}:
        {countByWord(nodes).map(([word, count], at) => (
          <Text key={word}>
            {at === 0 ? ' ' : ', '}
            <Text role={stateRole(word)}>
              {count} {word}
            </Text>
          </Text>
        ))}
      </Text>
      {!hasMajority && alive}
      <Text>
        ring {ring.hash.slice(0, 8)} epoch {ring.epoch},{' '}
        <Text role={ring.agreed === ring.asked ? undefined : 'warn'}>
          {ring.agreed} of {ring.asked} agree
        </Text>
      </Text>
      {!opened && <Text role="dim">no data yet</Text>}
      {hasMajority && alive}
    </Fitting>
  );
}

function Ranges({ status, width }: VerdictProps): ReactNode {
  const glyphs = useGlyphs();
  const { total, full, degraded, noQuorum, readOnly } = status.ranges;
  const cells = Math.min(40, width - TEXT_CELLS);
  const parts = [
    { size: full, text: glyphs.full, role: 'ok' },
    { size: degraded, text: glyphs.empty, role: 'warn' },
    { size: noQuorum, text: glyphs.broken, role: 'bad' },
  ] as const;
  return (
    <Fitting>
      <Text>
        ranges {total}: <Text role={full === total ? 'ok' : undefined}>{full} full</Text>,{' '}
        <Text role={degraded > 0 ? 'warn' : 'dim'}>{degraded} degraded</Text>,{' '}
        <Text role={noQuorum + readOnly > 0 ? 'bad' : 'dim'}>{unservedText(status)}</Text>
      </Text>
      <Text>load {formatSize(status.loadBytes)}</Text>
      <Text>rf {status.replicationFactor}</Text>
      {cells >= 8 && (
        <Box aria-hidden>
          <StackedBar parts={parts} width={cells} />
        </Box>
      )}
    </Fitting>
  );
}
