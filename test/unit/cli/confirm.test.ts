import { PassThrough } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { promptOnTerminal, confirmByName, confirmYes } from '../../../src/cli/confirm.js';
import { Interrupted } from '../../../src/cli/errors/exit-codes.js';

const base = { name: 'n4', what: 'This deletes 3 hints.', given: undefined, interactive: true };

describe('confirmation by name', () => {
  it('accepts a typed name, and skips the prompt when --confirm gives it', async () => {
    const requests: string[] = [];
    const prompt = async (text: string): Promise<string> => (requests.push(text), ' n4\n');
    await confirmByName(base, prompt);
    expect(requests).toEqual(['This deletes 3 hints. To proceed, type n4: ']);
    await confirmByName({ ...base, given: 'n4' }, prompt);
    expect(requests).toHaveLength(1);
  });

  it.each([
    [{ given: 'n5' }, '"n5" is not n4'],
    [{ given: '' }, '"" is not n4'],
    [{ interactive: false }, 'cannot prompt here'],
  ])('fails with %j', async (options, why) => {
    const refusal = confirmByName({ ...base, ...options }, async () => 'y');
    await expect(refusal).rejects.toMatchObject({
      code: 'KV_NOT_CONFIRMED',
      message: expect.stringContaining(why) as unknown,
      hints: ['--confirm n4'],
    });
  });

  it('fails when anything else is typed', async () => {
    await expect(confirmByName(base, async () => 'yes')).rejects.toMatchObject({
      code: 'KV_NOT_CONFIRMED',
      row: { exit: 7 },
    });
  });
});

describe('a terminal prompt', () => {
  /** Types `keys` at a prompt and returns any error and the terminal output. */
  async function typed(keys: string) {
    const input = new PassThrough();
    const output = Object.assign(new PassThrough(), { isTTY: true });
    const refusal = confirmByName(base, (prompt) => promptOnTerminal(prompt, { input, output }));
    input.write(keys);
    const thrown: unknown = await refusal.catch((error: unknown) => error);
    // The stream returns the written text as a Buffer.
    return { thrown, shown: String(output.read(output.readableLength)) };
  }

  it('reads one line', async () => {
    expect((await typed('n4\r')).thrown).toBeUndefined();
  });

  it('ends the line on Ctrl-C and reports that nothing was done', async () => {
    const { thrown, shown } = await typed('n\x03');

    expect(thrown).toBeInstanceOf(Interrupted);
    expect(thrown).toMatchObject({ outcome: 'nothing was done' });
    expect(shown).toMatch(/\n$/);
  });

  it('ends the line on Ctrl-D and does not confirm', async () => {
    const { thrown, shown } = await typed('\x04');

    expect(thrown).toMatchObject({
      code: 'KV_NOT_CONFIRMED',
      message: expect.stringContaining('nothing was typed; nothing was done') as unknown,
    });
    expect(shown).toMatch(/\n$/);
  });
});

describe('yes/no confirmation', () => {
  const mild = { what: 'Start this plan', given: false, interactive: true };

  it('accepts yes, and skips the prompt with --yes', async () => {
    const requests: string[] = [];
    const prompt = async (text: string): Promise<string> => (requests.push(text), ' Yes');
    await confirmYes(mild, prompt);
    expect(requests).toEqual(['Start this plan? [y/N] ']);
    await confirmYes({ ...mild, given: true, interactive: false }, prompt);
    expect(requests).toHaveLength(1);
  });

  it.each([
    ['', true, 'the answer was not y'],
    ['yeah', true, 'the answer was not y'],
    ['y', false, 'cannot prompt here'],
  ])('fails with %j when interactive is %j', async (typed, interactive, why) => {
    const refusal = confirmYes({ ...mild, interactive }, async () => typed);
    await expect(refusal).rejects.toMatchObject({
      code: 'KV_NOT_CONFIRMED',
      message: expect.stringContaining(why) as unknown,
      hints: ['--yes'],
    });
  });
});
