import { expect, it, onTestFinished } from 'vitest';
import { openScripts } from '../../../../src/redis/io/lua-threads.js';
import { evaluate } from '../../../support/redis/script-runs.js';
import { realEnv } from '../../../support/rpc/grpc-fixtures.js';

const ENDLESS = ['EVAL', "redis.call('set', 'k', 1) while true do pcall(error) end", '1', 'k'];
const QUICK = ['EVAL', "return redis.call('incr', 'k')", '1', 'k'];

it("a pipeline of endless scripts writes nothing, and another connection's script overtakes it", async () => {
  const scripts = openScripts(realEnv());
  onTestFinished(() => scripts.close());
  await evaluate(scripts, QUICK);
  const client = {};
  let ended = 0;
  const endless = Array.from({ length: 60 }, () =>
    evaluate(scripts, ENDLESS, { client }).finally(() => (ended += 1)),
  );
  expect(await evaluate(scripts, QUICK)).toEqual({ reply: ':1', written: ['k'] });
  expect(ended).toBe(0);
  const results = await Promise.all(endless);
  expect(results[0]?.reply).toContain('ran for more than 1000 ms');
  expect(results.at(-1)?.reply).toContain('KV_OVERLOADED not applied');
  expect(results.flatMap(({ written }) => written)).toEqual([]);
});

it('closing ends the scripts that wait', async () => {
  const scripts = openScripts(realEnv());
  const running = evaluate(scripts, ENDLESS);
  await scripts.close();
  expect((await running).reply).toContain('not applied');
});
