import { Box } from 'ink';
import { memo, type ReactNode } from 'react';
import { Field } from './Boxes.js';
import { Text, Upright, useGlyphs } from './Text.js';

/** A sampled value, or undefined if unknown. */
export type Sample = number | undefined;

interface SparklineProps {
  readonly samples: readonly Sample[];
  readonly width: number;
  /** The value of the highest level. Default: the largest that is shown. */
  readonly max?: number;
}

/** The newest `width` samples as one character each, newest at the right, scaled from zero. */
export const Sparkline = memo(({ samples, width, max }: SparklineProps) => {
  const { levels } = useGlyphs();
  const shown = samples.slice(Math.max(0, samples.length - width));
  const top = max ?? largest(shown);
  const text = shown.map((value) => level(value, top, levels)).join('');
  return (
    <Box width={width} flexShrink={0} justifyContent="flex-end" aria-hidden>
      <Upright>
        <Text role="info">{text.trimStart()}</Text>
      </Upright>
    </Box>
  );
});

interface TrendProps {
  readonly label: string;
  readonly samples: readonly Sample[];
  readonly format: (value: Sample) => string;
  /** The width of the sparkline. */
  readonly width: number;
  readonly showsMax?: boolean;
}

/** A figure's latest value and its sparkline. */
export function Trend({ label, samples, format, width, showsMax = true }: TrendProps): ReactNode {
  return (
    <Box paddingLeft={1} columnGap={1} flexShrink={0}>
      <Field width={9} role="dim">
        {label}
      </Field>
      <Field width={6} align="right">
        {format(samples.at(-1))}
      </Field>
      <Sparkline samples={samples} width={width} />
      {showsMax && <Text role="dim"> max {format(largestKnown(samples))}</Text>}
    </Box>
  );
}

/** The character for a value on a scale from 0 to `max`, or a space if it is unknown. */
export function level(value: Sample, max: number, levels: readonly string[]): string {
  if (value === undefined) return ' ';
  if (!(max > 0)) return levels[0]!;
  const step = Math.ceil((Math.max(0, value) / max) * levels.length) - 1;
  return levels[Math.min(levels.length - 1, Math.max(0, step))]!;
}

/** The largest known sample; undefined when none is known. */
function largestKnown(samples: readonly Sample[]): Sample {
  return samples.some((value) => value !== undefined) ? largest(samples) : undefined;
}

/** The largest known sample, or 0. */
export function largest(samples: readonly Sample[]): number {
  let max = 0;
  for (const value of samples) if (value !== undefined && value > max) max = value;
  return max;
}
