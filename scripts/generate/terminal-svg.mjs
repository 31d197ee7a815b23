/** Turns the screens of a terminal into an SVG that CSS animates, because GitHub runs no scripts. */
const [WIDTH, HEIGHT] = [8, 16];
const MARGIN = 12;
/** Classes by ANSI colour, and for plain, dim and inverse text. */
const COLOURS = {
  ...{ c1: '#ff7b72', c2: '#3fb950', c3: '#e3b341', c4: '#58a6ff', c5: '#d2a8ff', c6: '#56d4dd' },
  ...{ p: '#e6edf3', d: '#8b949e', i: '#30415c' },
};
/** Glyphs that fonts draw with gaps, as the top and height of a rectangle in their cell. */
const BOXES = {
  ...Object.fromEntries([...'▁▂▃▄▅▆▇█'].map((glyph, i) => [glyph, [14 - 2 * i, 2 + 2 * i]])),
  ...{ '─': [8, 1], '┼': [8, 1], '━': [7, 3], '┿': [7, 3] },
};
/** The glyphs of a line chart: the top and height of the upright stroke, and the left of the level one. */
const BENDS = { '│': [0, 16], '╯': [0, 9, 0], '╰': [0, 9, 4], '╮': [8, 8, 0], '╭': [8, 8, 4] };

const escaped = (text) => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
const box = (style, [x, y, width, height]) => `${style} M${x} ${y}h${width}v${height}h-${width}z`;

function textShape(text, style, [x, y]) {
  return `${style} <text x="${x}" y="${y + 12}" textLength="${text.length * WIDTH}">${escaped(text)}</text>`;
}

export function captionShape(text, { rows }) {
  return textShape(text, 'c3', [WIDTH, (rows + 1) * HEIGHT]);
}

/** Returns a screen's shapes. Each is a class, a space, and then a text element or path data. */
export function shapesOf(lines) {
  return lines.flatMap((line, row) =>
    runsOf(line).flatMap(({ text, style, column, isInverse }) => {
      const [x, y, width] = [column * WIDTH, row * HEIGHT, text.length * WIDTH];
      const shapes = isInverse ? [box('i', [x, y, width, HEIGHT])] : [];
      const [top, height] = BOXES[text[0]] ?? [];
      if (text in BENDS) return [...shapes, ...bendShapes(BENDS[text], style, [x, y])];
      if ('┼┿'.includes(text)) shapes.push(box(style, [x + 4, y + 3, 1, 11]));
      if (top !== undefined) return [...shapes, box(style, [x, y + top, width, height])];
      for (const { 0: words, index } of text.matchAll(/\S+( \S+)*/g))
        shapes.push(textShape(words, style, [x + index * WIDTH, y]));
      return shapes;
    }),
  );
}

function bendShapes([top, height, left], style, [x, y]) {
  const upright = box(style, [x + 4, y + top, 1, height]);
  return left === undefined ? [upright] : [upright, box(style, [x + left, y + 8, 4, 1])];
}

function runsOf(line) {
  const runs = [];
  for (let column = 0; column < line.length; column++) {
    const cell = line.getCell(column);
    const text = cell.getChars() || ' ';
    const style = cell.isFgDefault() ? (cell.isDim() ? 'd' : 'p') : `c${cell.getFgColor() % 8}`;
    const isInverse = cell.isInverse() !== 0;
    const kind = [style, isInverse, text in BOXES && text, text in BENDS && column].join();
    if (runs.at(-1)?.kind === kind) runs.at(-1).text += text;
    else runs.push({ kind, text, style, column, isInverse });
  }
  return runs;
}

/** Draws each shape once for as long as it stays. Without animation, the first frame shows. */
export function animate(frames, { title, frameMs, cols, rows }) {
  const sets = frames.map((shapes) => new Set(shapes));
  const groups = new Map();
  for (const [start, shapes] of sets.entries()) {
    for (const shape of [...shapes].filter((one) => !sets[start - 1]?.has(one))) {
      let length = 1;
      while (sets[start + length]?.has(shape)) length += 1;
      const [, style, content] = /^(\S+) (.*)$/.exec(shape);
      const classes = `${style} s${start} l${length}`;
      groups.set(classes, [...(groups.get(classes) ?? []), content]);
    }
  }
  const isBehind = ([classes]) => Number(classes.startsWith('i '));
  const drawn = [...groups]
    .sort((a, b) => isBehind(b) - isBehind(a))
    .map(([classes, parts]) => {
      const path = parts.filter((part) => part.startsWith('M')).join('');
      const texts = parts.filter((part) => part.startsWith('<')).join('');
      return `<g class="${classes}">${path && `<path d="${path}"/>`}${texts}</g>`;
    });
  const timing = frames.map((_, i) => {
    const [name, end] = [`l${i + 1}`, ((100 * (i + 1)) / frames.length).toFixed(4)];
    return `.s${i}{animation-delay:${i * frameMs}ms}.${name}{animation-name:${name}}@keyframes ${name}{0%{opacity:1}${end}%,to{opacity:0}}`;
  });
  const [width, height] = [cols * WIDTH + 2 * MARGIN, (rows + 2) * HEIGHT + 2 * MARGIN];
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="-${MARGIN} -${MARGIN} ${width} ${height}" font-family="Menlo,Consolas,'DejaVu Sans Mono',monospace" font-size="13.3" role="img">
<title>${escaped(title)}</title>
<style>
g{opacity:0;animation:${frames.length * frameMs}ms step-end infinite}.s0{opacity:1}path{shape-rendering:crispEdges}
${Object.entries(COLOURS)
  .map(([name, colour]) => `.${name}{fill:${colour}}`)
  .join('')}
${timing.join('\n')}
@media (prefers-reduced-motion){g{animation:none!important}}
</style>
<rect x="-${MARGIN}" y="-${MARGIN}" width="${width}" height="${height}" rx="8" fill="#0d1117"/>
${drawn.join('\n')}
</svg>
`;
}
