import { describe, expect, it, vi } from 'vitest';
import { BoundedOutput } from '../../../src/host/bounded-output.js';

const LINES = Array.from({ length: 1500 }, (_, i) => `${String(i).padEnd(1023)}\n`);

function failing(code: string, isFile = false) {
  const device = { code: code as string | undefined, text: '', gaps: [] as number[] };
  const output = new BoundedOutput((bytes) => {
    if (device.code !== undefined) return device.code;
    const part = bytes.subarray(0, 700);
    device.text += Buffer.from(part).toString();
    return part.length;
  }, isFile);
  output.onGap = (lines) => void device.gaps.push(lines);
  for (const line of LINES) output.write(line);
  return { device, output };
}

describe('a bounded output', () => {
  it.each([
    ['EAGAIN', false],
    ['ENOSPC', true],
    ['EIO', true],
  ])('keeps 1 MiB during %s, and then catches up by itself', async (code, isFile) => {
    const { device, output } = failing(code, isFile);
    expect(output.droppedLines).toBe(476);
    device.code = undefined;
    await vi.waitUntil(() => device.gaps.length > 0, 10_000);
    expect(device.gaps).toEqual([476]);
    expect(device.text).toBe(LINES.slice(0, 1024).join(''));
  });

  it('holds no more memory than its lines, although other buffers come between them', () => {
    const held = new Set<ArrayBufferLike>();
    let isBlocked = true;
    const output = new BoundedOutput((bytes) => {
      if (isBlocked) return 'EAGAIN';
      held.add(bytes.buffer);
      return bytes.length;
    });
    for (const line of LINES) {
      output.write(line);
      output.write(Buffer.from('short\n'));
      Buffer.allocUnsafe(Buffer.poolSize / 4);
    }
    isBlocked = false;
    output.finish(5);
    expect(held.values().reduce((sum, one) => sum + one.byteLength, 0)).toBeLessThanOrEqual(
      2 ** 20,
    );
  });

  it('drops every line while a pipe is closed, and tells its next reader', () => {
    const { device, output } = failing('EPIPE');
    device.code = undefined;
    output.write('next\n');
    expect(device).toMatchObject({ text: 'next\n', gaps: [1500] });
  });

  it('gives up on a blocked output at the end', () => {
    const { device, output } = failing('EAGAIN');
    output.finish(5);
    device.code = undefined;
    output.finish(5);
    expect(device.gaps).toEqual([476]);
  });
});
