import { afterAll, expect, it } from 'vitest';
import { BENCHMARKS } from '../../../bench/benchmarks.js';
import { finish } from '../../support/processes/installed-kv.js';
import { Stage } from '../../support/processes/stage.js';

const stage = new Stage();
afterAll(() => stage.clear());

async function expectRefusal(line: string, named: string): Promise<void> {
  const command = [process.execPath, '--import', 'tsx', 'bench/index.ts', ...line.split(' ')];
  const { code, stdout, stderr } = await finish(stage, command);
  expect({ code, stdout }).toEqual({ code: 2, stdout: '' });
  const withoutUsage = stderr.replace(/^(?:usage: |npm run bench )[^]*/m, '');
  expect(withoutUsage).toMatch(new RegExp(`^.*${named}.*\n$`));
}

it.each(BENCHMARKS)('%s refuses an unknown option in one line', (name) =>
  expectRefusal(`${name} --bogus`, '--bogus'),
);

it.each([
  ['paused --size', '--size'],
  ['paused --size --json', '--size'],
  ['paused --size huge', '--size'],
  ['paused --json stray', 'stray'],
  ['store --rounds many', '--rounds'],
  ['store --only nothing', '--only'],
  ['dashboard --frames many', '--frames'],
  ['mission --case nothing', 'nothing'],
  ['node-share --case join', 'join'],
  ['node-share --shares 0.5,most', '--shares'],
  ['node-share --work-rounds 0', '--work-rounds'],
  ['size --only nothing', '--only'],
])('"%s" is refused in one line', expectRefusal);
