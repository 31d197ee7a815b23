import type { StatusView } from './status-views.js';

/** Describes whether missing initial nodes or full disks block writes. Empty if they do not. */
export function refusedWritesText({ ranges, initialNodes }: StatusView): string {
  const { readOnly, total } = ranges;
  if (initialNodes !== undefined) return `waiting for ${initialNodes} nodes`;
  if (readOnly === 0) return '';
  return readOnly === total ? 'writes refused' : 'some writes refused';
}
