import { parseVersion } from '../../core/version/version.js';
import type { TraceStep, TraceView } from '../../core/views/trace-views.js';
import { clipText, padText, textWidth } from '../../host/text-width.js';
import { formatDuration } from '../../stdx/duration.js';
import { document, flow } from '../output/lines.js';
import { tableWidth, type RenderOptions } from '../output/render-options.js';
import { cleanText, showKey } from '../output/show-key.js';

const BAR = 24;
/** Leaves room for the notes on a narrow terminal. */
const SHORT_BAR = 12;
const NARROW = 72;
const LABEL = 20;
const TOOK = 8;
const VERSION = /[0-9a-f]{16}-[0-9a-f]{16}/g;

/** The layout shared by all steps: total duration, label width and bar width. */
interface Frame {
  readonly tookMs: number;
  readonly label: number;
  readonly bar: number;
}

/** Renders a trace with one bar per step, timed from when the coordinator received the request. */
export function renderTrace(trace: TraceView, key: Uint8Array, options: RenderOptions): string {
  const frame: Frame = {
    tookMs: trace.tookMs,
    label: labelWidth(trace, options),
    bar: tableWidth(options) < NARROW ? SHORT_BAR : BAR,
  };
  return document([
    ...headLines(trace, key, options),
    scaleLine(frame),
    ...trace.steps.map((step) => stepLine(step, frame, options)),
    ...(trace.operation !== 'get' && trace.operation !== 'exists'
      ? []
      : flow([`read-repair ${cleanText(trace.readRepair)}`], options.width)),
  ]);
}

/** Renders only the trace header, for `-v`. */
export function summariseTrace(trace: TraceView, key: Uint8Array, options: RenderOptions): string {
  return document(headLines(trace, key, options));
}

function headLines(trace: TraceView, key: Uint8Array, options: RenderOptions): readonly string[] {
  const { width, paint } = options;
  const { level, needed, replicas, tookMs, outcome, coordinator } = trace;
  const verdict = outcome === 'ok' ? paint('ok', 'OK') : paint('bad', outcome.replace('_', ' '));
  const hop = trace.coordinatorIsReplica ? 'a replica' : 'not a replica: +1 hop';
  return flow(
    [
      `${cleanText(trace.operation)} ${showKey(key, options)}  ${level} ${needed}/${replicas}  ${verdict} ${formatDuration(tookMs)}`,
      `coordinator ${cleanText(coordinator)} (${hop})`,
    ],
    width,
  );
}

/** Truncates long labels on a terminal. Elsewhere the column grows to fit. */
function labelWidth({ steps }: TraceView, options: RenderOptions): number {
  if (tableWidth(options) < Infinity) return LABEL;
  return Math.max(LABEL, ...steps.map((step) => textWidth(labelOf(step)) + 1));
}

function labelOf({ node, what }: TraceStep): string {
  return cleanText(`${node} ${what}`);
}

function scaleLine({ tookMs, label, bar }: Frame): string {
  const end = formatDuration(tookMs);
  return `${' '.repeat(label + 1)}0${end.padStart(bar - 1)}`;
}

function stepLine(step: TraceStep, frame: Frame, options: RenderOptions): string {
  const { label } = frame;
  const name = padText(clipText(labelOf(step), label - 1), label);
  const took = step.tookMs === undefined ? '' : formatDuration(step.tookMs);
  const note = noteOf(step);
  const prefix = `${name}|${barOf(step, frame)}|${took.padStart(TOOK)}`;
  const room = tableWidth(options) - textWidth(prefix) - 2;
  return note === '' ? prefix : `${prefix}  ${clipText(note, Math.max(8, room))}`;
}

function noteOf({ note, tookMs }: TraceStep): string {
  if (note === '') return tookMs === undefined ? 'not awaited' : '';
  return cleanText(note).replaceAll(VERSION, (text) => {
    const version = parseVersion(text);
    return version === undefined ? text : `@${new Date(version.ms).toISOString().slice(11, 23)}`;
  });
}

/**
 * Draws dots before a step and `#` while it runs. An unfinished step ends in `?`, and an unsent one
 * is blank.
 */
function barOf({ startMs, tookMs, unsent }: TraceStep, { tookMs: totalMs, bar }: Frame): string {
  if (unsent === true) return ' '.repeat(bar);
  const scale = totalMs > 0 ? bar / totalMs : 0;
  const from = Math.min(bar - 1, Math.max(0, Math.floor(startMs * scale)));
  if (tookMs === undefined) return '.'.repeat(from).padEnd(bar, '?');
  const cells = Math.max(1, Math.round(tookMs * scale));
  return ('.'.repeat(from) + '#'.repeat(Math.min(cells, bar - from))).padEnd(bar);
}
