import { Box } from 'ink';
import { memo, type ReactNode } from 'react';
import type { NodeView } from '../../../core/views/node-views.js';
import { formatLatency } from '../../../stdx/figures.js';
import type { Trend as History } from '../../state/history.js';
import { formatRate } from '../../text/format.js';
import { Field } from '../../widgets/Boxes.js';
import { histogram, type Bucket } from '../../widgets/histogram.js';
import { Rule } from '../../widgets/Rule.js';
import { largest, level, Trend } from '../../widgets/Sparkline.js';
import { Text, useGlyphs } from '../../widgets/Text.js';

const MAX_CLASSES = 8;
const CLASS_CELLS = 8;
const LABEL_CELLS = 1 + CLASS_CELLS;
/** The height of `Trends`. */
export const TREND_ROWS = 9;

interface TrendsProps {
  readonly cluster: History;
  readonly nodes: readonly NodeView[];
  readonly width: number;
}

/** The cluster's rates and latencies over time, and the distribution of latency across nodes. */
export const Trends = memo(({ cluster, nodes, width }: TrendsProps): ReactNode => {
  const cells = Math.min(60, width - 34);
  const classes = Math.min(MAX_CLASSES, Math.floor((width - LABEL_CELLS) / CLASS_CELLS));
  const spread = (of: 'reads' | 'writes'): readonly Bucket[] =>
    histogram(
      nodes.map(({ report }) => report?.[of].p99Ms),
      0.5,
      classes,
    );
  const reads = spread('reads');
  return (
    <>
      <Rule title={`last ${cluster.reads.length} ticks`} />
      <Trend label="reads/s" samples={cluster.reads} format={formatRate} width={cells} />
      <Trend label="read p99" samples={cluster.readP99} format={formatLatency} width={cells} />
      <Trend label="writes/s" samples={cluster.writes} format={formatRate} width={cells} />
      <Trend label="write p99" samples={cluster.writeP99} format={formatLatency} width={cells} />
      <Rule title="nodes by p99" />
      <Box paddingLeft={LABEL_CELLS}>
        {reads.map(({ below }) => (
          <Field key={below} width={CLASS_CELLS} align="right" role="dim">
            {Number.isFinite(below) ? `<${below}ms` : 'more'}
          </Field>
        ))}
      </Box>
      <Counts label="reads" buckets={reads} />
      <Counts label="writes" buckets={spread('writes')} />
    </>
  );
});

function Counts({
  label,
  buckets,
}: {
  readonly label: string;
  readonly buckets: readonly Bucket[];
}) {
  const { dot, levels } = useGlyphs();
  const max = largest(buckets.map(({ count }) => count));
  return (
    <Box paddingLeft={1}>
      <Field width={CLASS_CELLS}>{label}</Field>
      {buckets.map(({ below, count }) => (
        <Field key={below} width={CLASS_CELLS} align="right" role={count === 0 ? 'dim' : undefined}>
          {count === 0 ? dot : `${count} `}
          {count > 0 && <Text role="info">{level(count, max, levels)}</Text>}
        </Field>
      ))}
    </Box>
  );
}
