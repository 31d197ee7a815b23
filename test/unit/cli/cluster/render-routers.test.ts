import { describe, expect, it } from 'vitest';
import { renderStatus } from '../../../../src/cli/cluster/render-status.js';
import { VIEW_ROUND_TRIP } from '../../../../src/node/io/grpc/view-round-trip.js';
import { PLAIN_OPTIONS } from '../../../support/cli/plain-options.js';
import { healthyStatus } from '../../../support/views/example-views.js';
import { withRouters } from '../../../support/views/traffic-views.js';

const PIPE = { ...PLAIN_OPTIONS, bounded: false };
const { view: STATUS } = VIEW_ROUND_TRIP.status(withRouters(healthyStatus));

describe('routers and Redis listeners in the status', () => {
  it('are summed without the silent ones, and each node has its own columns', () => {
    const text = renderStatus(STATUS, PIPE);
    expect(text).toContain('\nrouters: 1 up, 1 draining, 1 silent\n');
    expect(text).toContain('\nredis: db1:6379 and 1 more   24 connections   3000 commands/s\n');
    expect(text).toMatch(/n1 .* db1:6379 +12 +1500\n/);
  });

  it('have a table of their own', () => {
    const [, table] = renderStatus(STATUS, PIPE, { routers: true }).split('\n\n');
    expect(`\n${table ?? ''}`).toMatchInlineSnapshot(`
      "
      ROUTER   STATE       VERSION  CLIENTS  READS/s  WRITES/s  R p99  W p99  CACHED  UP  REDIS    CONNS  CMDS/s
      r3:7400  silent 12s  1.0.0          -        -         -      -      -       -   -  -            -       -
      r2:7400  draining    1.0.0        240    12.4k       800  3.2ms  6.1ms   90.0%  1h  -            -       -
      r1:7400  up          1.0.0        240    12.4k       800  3.2ms  6.1ms   90.0%  1h  r1:6379     12    1500
      "
    `);
  });

  it('are not mentioned if there are none, unless they are asked for', () => {
    const { view } = VIEW_ROUND_TRIP.status(healthyStatus);
    const all = renderStatus(view, { ...PIPE, wide: true }) + JSON.stringify(view);
    expect(all).not.toMatch(/router|redis/i);
    expect(renderStatus(view, PIPE, { routers: true })).toContain('no router has reported');
  });
});
