import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import { onAbort } from '../../../src/stdx/on-abort.js';

describe('abort callbacks', () => {
  it('all run through one listener', () => {
    const controller = new AbortController();
    const called: number[] = [];
    for (let i = 0; i < 20; i++) onAbort(controller.signal, () => called.push(i));
    expect(getEventListeners(controller.signal, 'abort')).toHaveLength(1);
    controller.abort();
    expect(called).toEqual(Array.from({ length: 20 }, (_, i) => i));
  });

  it('can unsubscribe, and the last one removes the listener', () => {
    const { signal } = new AbortController();
    const called: string[] = [];
    const goes = ['a', 'b'].map((name) => onAbort(signal, () => called.push(name)));
    goes[0]!();
    expect(getEventListeners(signal, 'abort')).toHaveLength(1);
    goes[1]!();
    goes[1]!();
    expect(getEventListeners(signal, 'abort')).toHaveLength(0);
    expect(called).toEqual([]);
  });

  it('can subscribe after all others have unsubscribed', () => {
    const controller = new AbortController();
    const called: string[] = [];
    const go = onAbort(controller.signal, () => called.push('first'));
    go();
    onAbort(controller.signal, () => called.push('second'));
    go();
    controller.abort();
    expect(called).toEqual(['second']);
  });

  it('can unsubscribe while others are running', () => {
    const controller = new AbortController();
    const called: string[] = [];
    onAbort(controller.signal, () => {
      second();
    });
    const second = onAbort(controller.signal, () => called.push('second'));
    controller.abort();
    expect(called).toEqual([]);
  });
});
