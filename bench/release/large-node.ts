import {
  count,
  duration,
  failures,
  number,
  paragraphs,
  rounded,
  source,
  table,
} from './markdown.js';
import { finished, rowsWith, type Results } from './results.js';

/** The figures of `life`, by step and name. @throws NotMeasured */
export function lifeOf(results: Results): (step: string, figure: string) => unknown {
  const rows = rowsWith(finished(results, 'life'), 'step');
  return (step, figure) => rows.find((row) => row.step === step && row.figure === figure)?.value;
}

export function largeNode(results: Results): string {
  const of = lifeOf(results);
  const gb = (step: string): string => `${rounded(number(of(step, 'store MB')) / 1000)} GB`;
  const time = (step: string, figure = 'seconds'): string => duration(number(of(step, figure)));
  const puts = ['first', 'last'].map((when) => count(of('fill', `CPU µs for a put, at ${when}`)));
  const steps = [
    [
      `Fill ${count(of('fill', 'records'))} records`,
      `${gb('fill')} of disk, and ${count(of('fill', 'memory MB'))} MB of memory. A put took ${puts[0]} µs of CPU time at first, and ${puts[1]} at last`,
    ],
    ['Start after SIGKILL', time('start')],
    [
      `Serve ${count(of('serve', 'operations a second'))} operations a second`,
      `A p99 of ${rounded(of('serve', 'put p99 ms'))} ms for puts, and ${rounded(of('serve', 'get p99 ms'))} ms for gets`,
    ],
    [
      'Give half to a new node',
      `${time('join')}; the preview said ${time('join', 'seconds by the preview')}. It read ${number(of('join', 'bytes read ÷ the store')).toFixed(2)} times the size of its store`,
    ],
    [
      'Clean up that half, beside clients',
      `${time('cleanup')}, down to ${gb('cleanup')}. The puts' p99 was ${rounded(of('cleanup', 'put p99 ms'))} ms`,
    ],
    ['Back up, by hard links', time('backup')],
    ['Rebuild the index of the other half', time('rebuild')],
    [
      'Drop the namespace',
      `${time('drop')}, and ${number(of('drop', 'CPU time ÷ that of the puts')).toFixed(2)} times the CPU time of its puts`,
    ],
  ];
  const failed = ['serve', 'cleanup'].map((step) => of(step, 'failed'));
  return paragraphs(
    table('step | result', steps),
    `${failures(failed)} ${source(finished(results, 'life'))}`,
  );
}
