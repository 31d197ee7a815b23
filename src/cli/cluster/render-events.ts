import type { EventView } from '../../core/views/event-views.js';
import { padText, textWidth, wrapText } from '../../host/text-width.js';
import { tableWidth, type RenderOptions } from '../output/render-options.js';
import { cleanText } from '../output/show-key.js';

const MARKS: Readonly<Record<EventView['severity'], string>> = { info: ' ', warn: '!', bad: 'x' };
const KIND_WIDTH = 9;

/** An event, or an audit record in the same shape. */
export interface EventLine extends Pick<EventView, 'atMs' | 'node' | 'severity' | 'message'> {
  readonly kind: string;
}

/**
 * Formats events as lines. On a terminal, each day has a heading and long messages wrap. In a pipe,
 * each event is one line with date and time.
 */
export class EventLines {
  readonly #renderOptions: RenderOptions;
  #day = '';
  #nodeWidth = 0;

  constructor(options: RenderOptions) {
    this.#renderOptions = options;
  }

  lines(events: readonly EventLine[]): readonly string[] {
    for (const { node } of events)
      this.#nodeWidth = Math.max(this.#nodeWidth, textWidth(cleanText(node)));
    return events.flatMap((event) => [...this.#dayLine(event), ...this.#eventLines(event)]);
  }

  #dayLine({ atMs }: EventLine): readonly string[] {
    if (!this.#renderOptions.bounded) return [];
    const day = new Date(atMs).toISOString().slice(0, 10);
    if (day === this.#day) return [];
    this.#day = day;
    return [this.#renderOptions.paint('dim', `${day} UTC`)];
  }

  #eventLines({ atMs, node, kind, severity, message }: EventLine): readonly string[] {
    const { paint, bounded } = this.#renderOptions;
    const at = new Date(atMs).toISOString();
    const time = bounded ? at.slice(11, 19) : `${at.slice(0, 19)}Z`;
    const head = `${MARKS[severity]} ${time} ${padText(cleanText(node), this.#nodeWidth)} ${kind.padEnd(KIND_WIDTH)} `;
    const text = cleanText(message).replaceAll('\n', ' ');
    const indent = textWidth(head);
    const wrapped = wrapText(text, Math.max(20, tableWidth(this.#renderOptions) - indent));
    const role = severity === 'info' ? undefined : severity;
    return wrapped.map((line, i) => {
      const shown = role === undefined ? line : paint(role, line);
      return `${i === 0 ? head : ' '.repeat(indent)}${shown}`;
    });
  }
}
