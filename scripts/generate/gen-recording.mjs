import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { spawn } from '@lydell/node-pty';
import headless from '@xterm/headless';
import { animate, captionShape, shapesOf } from './terminal-svg.mjs';

/** Records the built dashboard while a real local cluster loses and regains a node. */
const root = fileURLToPath(new URL('../..', import.meta.url));
const launcher = join(root, 'bin/run.js');
const size = { cols: 100, rows: 25 };
const FRAME_MS = 1000;
const MAX_FRAMES = 120;

const dir = mkdtempSync(join(tmpdir(), 'kv-recording-'));
const env = { PATH: process.env.PATH, HOME: dir, XDG_STATE_HOME: dir, LANG: 'C.UTF-8' };
const dev = (...args) => promisify(execFile)(process.execPath, [launcher, 'dev', ...args], { env });
const terminal = new headless.Terminal({ ...size, allowProposedApi: true });
const screen = () =>
  Array.from({ length: size.rows }, (_, row) => terminal.buffer.active.getLine(row));

/** Returns the frames until the screen has matched in `count` of them. */
async function record(caption, pattern, count) {
  const frames = [];
  for (let matched = 0; matched < count;) {
    await sleep(FRAME_MS);
    frames.push([...shapesOf(screen()), captionShape(caption, size)]);
    const text = screen()
      .map((line) => line.translateToString())
      .join('\n');
    if (pattern.test(text)) matched += 1;
    if (frames.length > MAX_FRAMES) throw new Error(`never saw ${pattern}:\n${text}`);
  }
  return frames;
}

async function recordCommand(verb, pattern, count) {
  const recorded = record(`$ kv dev ${verb} n2`, pattern, count);
  return (await Promise.all([recorded, dev(verb, 'n2')]))[0];
}

let dashboard;
try {
  await dev('up');
  const args = [launcher, 'dashboard', '--view', 'gossip'];
  dashboard = spawn(process.execPath, args, { name: 'xterm-256color', env, ...size });
  dashboard.onData((data) => terminal.write(data));
  // The chart fills first.
  const healthy = await record('$ kv dashboard --view gossip', /HEALTHY/, 40);
  const lost = await recordCommand('kill', /down in 2 of 2/, 5);
  const regained = await recordCommand('start', /HEALTHY/, 5);
  // The loop starts at the verdict, which is the picture wherever nothing is animated.
  const frames = [...lost.slice(-2), ...regained, ...healthy.slice(-2), ...lost.slice(0, -2)];
  const title = 'The kv dashboard: a node is killed, suspected, probed, marked down, and returns';
  mkdirSync(join(root, 'docs/images'), { recursive: true });
  const svg = animate(frames, { title, frameMs: FRAME_MS, ...size });
  writeFileSync(join(root, 'docs/images/dashboard.svg'), svg);
} finally {
  dashboard?.kill();
  await dev('down');
  rmSync(dir, { recursive: true });
}
