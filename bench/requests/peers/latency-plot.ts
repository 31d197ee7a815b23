export interface Point {
  readonly perSecond: number;
  readonly p99Ms: number;
}

export const RATES = [250, 500, 1_000, 2_000, 4_000, 8_000];

const [WIDTH, HEIGHT] = [720, 380];
const AREA = { left: 64, right: 600, top: 44, bottom: 324 };
const LATENCIES_MS = [1, 10, 100, 1_000];
/** People with any colour vision can tell these apart. */
const COLOURS = ['#0072b2', '#e69f00', '#009e73', '#cc79a7'];

/** Maps the span of `ticks` onto pixels, logarithmically. Values beyond it stay at the edge. */
function scale(ticks: readonly number[], from: number, to: number): (value: number) => number {
  const [least, most] = [Math.min(...ticks), Math.max(...ticks)];
  return (value) => {
    const share = Math.log(value / least) / Math.log(most / least);
    return Math.round(from + (to - from) * Math.min(1, Math.max(0, share)));
  };
}

function label(text: string | number, [x, y]: readonly [number, number], anchor = 'middle') {
  return `<text x="${x}" y="${y}" text-anchor="${anchor}">${text.toLocaleString('en')}</text>`;
}

/** Draws p99 against the rate as SVG, with one line for each store. */
export function latencyPlot(
  curves: ReadonlyMap<string, readonly Point[]>,
  rates: readonly number[],
): string {
  const { left, right, top, bottom } = AREA;
  const [x, y] = [scale(rates, left, right), scale(LATENCIES_MS, bottom, top)];
  const lines = [...curves].flatMap(([store, points], i) => {
    const places = points.map(({ perSecond, p99Ms }) => [x(perSecond), y(p99Ms)]);
    return [
      `<g fill="${COLOURS[i]}">`,
      `<polyline points="${places.join(' ')}" fill="none" stroke="${COLOURS[i]}" stroke-width="2"/>`,
      ...places.map(([cx, cy]) => `<circle cx="${cx}" cy="${cy}" r="4"/>`),
      label(`● ${store}`, [right + 20, top + 12 + 22 * i], 'start'),
      '</g>',
    ];
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${HEIGHT}" font-family="sans-serif" font-size="14">`,
    '<rect width="100%" height="100%" fill="#fff"/>',
    label('p99 in ms', [12, top - 20], 'start'),
    label('operations of 10 KB a second, one write to five reads', [WIDTH / 2, HEIGHT - 12]),
    ...LATENCIES_MS.map((ms) => `<path d="M${left} ${y(ms)}H${right}" stroke="#ddd"/>`),
    ...LATENCIES_MS.map((ms) => label(ms, [left - 12, y(ms) + 5], 'end')),
    ...rates.map((rate) => label(rate, [x(rate), bottom + 22])),
    ...lines,
    '</svg>\n',
  ].join('\n');
}
