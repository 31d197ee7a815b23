import { Writable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { Output, ReaderGone } from '../../../../src/cli/output/output.js';

/** A stream that records its input, or fails with `code`. */
function sink(code?: string): { readonly stream: Writable; readonly text: () => string } {
  const chunks: Buffer[] = [];
  const stream = new Writable({
    write(chunk: Buffer, _encoding, done) {
      chunks.push(chunk);
      done(code === undefined ? null : Object.assign(new Error(`${code}: no`), { code }));
    },
  });
  // In production, bin/run.js handles this event.
  stream.on('error', () => undefined);
  return { stream, text: () => Buffer.concat(chunks).toString() };
}

describe('output', () => {
  it('writes data and notes to separate streams', async () => {
    const [data, notes] = [sink(), sink()];
    const output = new Output(data.stream, notes.stream);
    await output.data('value');
    await output.note('remark\n');
    await output.data(Uint8Array.from([0x0a]));

    expect([data.text(), notes.text()]).toEqual(['value\n', 'remark\n']);
  });

  it('lets only its own colours act on a terminal', async () => {
    const { stream, text } = sink();
    const terminal = Object.assign(stream, { isTTY: true });
    const output = new Output(terminal, terminal);
    await output.data('\x1b[1ma\rb\u202e\x1b]0;\x1b[22m\n');
    await output.note('\x9b\u2067\n');

    expect(text()).toBe('\x1b[1ma\\u000db\\u202e\\u001b]0;\x1b[22m\n\\u009b\\u2067\n');
  });

  it('waits until the stream has accepted a write', async () => {
    let release: (() => void) | undefined;
    const slow = new Writable({
      write(_chunk, _encoding, done) {
        release = () => done();
      },
    });
    let written = false;
    const writing = new Output(slow, slow).data('x').then(() => (written = true));
    await new Promise(setImmediate);

    expect(written).toBe(false);
    release?.();
    await writing;
    expect(written).toBe(true);
  });

  it('distinguishes a closed pipe from a full disk', async () => {
    await expect(new Output(sink('EPIPE').stream, sink().stream).data('x')).rejects.toThrow(
      ReaderGone,
    );
    await expect(new Output(sink('ENOSPC').stream, sink().stream).data('x')).rejects.toMatchObject({
      code: 'KV_IO_FAILED',
    });
  });
});
