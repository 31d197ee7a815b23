import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { KvError } from '../../../src/core/errors.js';
import { formatScenario } from '../../../src/sim/faults/format-scenario.js';
import { SCENARIO_DEFAULTS } from '../../../src/sim/faults/scenario.js';
import { parseScenario } from '../../../src/sim/faults/scenario-file.js';
import { scenarios } from './arbitrary-scenarios.js';

function messageOf(text: string): string {
  try {
    parseScenario(text);
  } catch (error) {
    expect(error).toBeInstanceOf(KvError);
    expect(error).toMatchObject({ code: 'KV_USAGE' });
    return error instanceof Error ? error.message : '';
  }
  return 'no error';
}

describe('a scenario file', () => {
  it('defaults to a standard cluster without faults', () => {
    expect(parseScenario('')).toEqual(SCENARIO_DEFAULTS);
    expect(parseScenario('\n  # nothing goes wrong\n')).toEqual(SCENARIO_DEFAULTS);
  });

  it('accepts settings, comments and blank lines, and sorts faults by time', () => {
    const text = [
      '# a comment',
      'name two-crashes',
      'about  One node is  away,',
      'about then #2.',
      'nodes 3',
      'minutes 2.5   # short',
      'clients 0',
      '',
      'at 30s rot n2',
      'at 10s rot n1',
    ];
    const read = parseScenario(text.join('\n'));
    expect(parseScenario(text.join('\r\n'))).toEqual(read);
    expect(parseScenario(text.join('\r'))).toEqual(read);
    expect(read).toEqual({
      name: 'two-crashes',
      description: 'One node is away, then #2.',
      nodes: 3,
      minutes: 2.5,
      clients: 0,
      faults: [
        { atMs: 10_000, fault: { kind: 'rot', node: 'n1' } },
        { atMs: 30_000, fault: { kind: 'rot', node: 'n2' } },
      ],
    });
  });

  it('round-trips any scenario', async () => {
    await fc.assert(
      fc.property(scenarios, (scenario) => {
        const text = formatScenario(scenario);
        expect(parseScenario(text)).toEqual(scenario);
        expect(formatScenario(parseScenario(text))).toBe(text);
      }),
      { numRuns: 200 },
    );
  });

  it.each([
    ['\n\nnoise 5', 'line 3: "noise" is not valid: expected a setting (name, about, nodes,'],
    ['nodes 5\nnodes 6', 'line 2: nodes is already set: remove one of the lines'],
    ['nodes five', 'line 1: "five" is not valid: expected a number from 1 to 500'],
    ['nodes 0', 'line 1: "0" is not valid: expected a number from 1 to 500'],
    ['dcs 0', 'line 1: "0" is not valid: expected a number from 1 to 5'],
    ['dcs 2\nat 1s rot dc3', 'line 2: "dc3" is not valid: expected a data centre up to dc2'],
    [
      'dcs 2\nat 1s partition dc1 | n3 for 1s',
      'line 2: "n3" is not valid: expected each machine on one side only',
    ],
    ['racks 0', 'line 1: "0" is not valid: expected a number from 1 to 100'],
    ['racks 2\nat 1s rot r3', 'line 2: "r3" is not valid: expected a rack up to r2'],
    ['at 1s join n6', 'line 1: "n6"'],
    ['clients 101', 'line 1: "101" is not valid: expected a number from 0 to 100'],
    ['minutes 0', 'line 1: "0" is not valid: expected minutes, more than 0 and at most 1440,'],
    ['grace 0s', 'line 1: "0s" is not valid: expected at least 16s'],
    ['minutes 1441', 'line 1: "1441" is not valid: expected minutes'],
    ['minutes', 'line 1: the line ends: expected minutes'],
    ['name Two Words', 'line 1: "Two" is not valid: expected a name of a-z, 0-9 and -'],
    ['name two words', 'line 1: "words" is not valid: expected the end of the line'],
    ['at 1s rot n1\nnodes 7', 'line 2: nodes follows a fault: put settings first'],
    ['at soon rot n1', 'line 1: "soon" is not valid: expected a duration such as 30s, 2m or 400ms'],
    ['at 1s', 'line 1: the line ends: expected a fault: crash, restart, pause, isolate,'],
    ['at 1s explode n1', 'line 1: "explode" is not valid: expected a fault: crash,'],
    ['at 1s crash n1', 'line 1: the line ends: expected for, or kept'],
    ['at 1s crash n1 kept 5s', 'line 1: "5s" is not valid: expected for'],
    ['at 1s crash n1 for 5s twice', 'line 1: "twice" is not valid: expected the end of the line'],
    ['at 1s crash n6 for 5s', 'line 1: "n6" is not valid: expected one of n1 to n5'],
    ['at 1s crash n1,n1 for 5s', 'line 1: "n1" is not valid: expected each machine once'],
    ['at 1s crash c1 for 5s', 'line 1: "c1" is not valid: expected a node, not a client'],
    [
      'at 1s crash node2 for 5s',
      'line 1: "node2" is not valid: expected nodes such as n1 or n1,n2',
    ],
    [
      'clients 0\nat 1s pause c1 for 5s',
      'line 2: "c1" is not valid: expected a node: there are no clients',
    ],
    [
      'at 1s isolate nodes for 5s',
      'line 1: "n1,n2,n3,n4,n5" is not valid: expected at least one node left on the other side',
    ],
    ['at 1s partition n1 for 5s', 'line 1: "for" is not valid: expected | and the other side'],
    [
      'at 1s partition n1 | n1 for 5s',
      'line 1: "n1" is not valid: expected each machine on one side only',
    ],
    [
      'at 1s partition n1 | n2 | n3 for 5s one-way',
      'line 1: "one-way" is not valid: expected one-way only between two sides',
    ],
    ['at 1s clog n1 for 5s', 'line 1: "n1" is not valid: expected links such as n1->n2'],
    ['at 1s clog n1->n1 for 5s', 'line 1: "n1->n1" is not valid: expected links such as n1->n2'],
    ['at 1s clog n1->n9 for 5s', 'line 1: "n1->n9" is not valid: expected one of n1 to n5'],
    ['at 1s reset n1->c1', 'line 1: "n1->c1" is not valid: expected a node, not a client'],
    ['at 1s network for 5s', 'line 1: "for" is not valid: expected loss 5%, duplicates 1%,'],
    ['at 1s network loss 5% 3s', 'line 1: "3s" is not valid: expected loss 5%, duplicates 1%,'],
    [
      'at 1s network loss 5% loss 6% for 3s',
      'line 1: "loss" is not valid: expected each property once',
    ],
    [
      'at 1s network loss 101% for 3s',
      'line 1: "101%" is not valid: expected a percentage such as 5% or 0.5%',
    ],
    [
      'at 1s network loss 0.05 for 3s',
      'line 1: "0.05" is not valid: expected a percentage such as',
    ],
    [
      'at 1s network latency 10 for 3s',
      'line 1: "10" is not valid: expected a factor of 1 or more',
    ],
    [
      'at 1s network latency x0.5 for 3s',
      'line 1: "x0.5" is not valid: expected a factor of 1 or more',
    ],
    [
      'at 1s network bandwidth 1MB/s for 3s',
      'line 1: "1MB/s" is not valid: expected a bandwidth such as',
    ],
    [
      'at 1s network bandwidth 0B/s for 3s',
      'line 1: "0B/s" is not valid: expected a bandwidth such as',
    ],
    ['at 1s clock n1 +1h', 'line 1: "n1" is not valid: expected of'],
    ['at 1s clock of n1 1h', 'line 1: "1h" is not valid: expected a signed duration,'],
    ['at 1s clock of n1 +36501d', 'line 1: "36501d" is not valid: expected at most 36500d'],
    [
      'at 1s drift of n1 300ppm',
      'line 1: "300ppm" is not valid: expected signed parts per million,',
    ],
    ['at 1s fail-disk n1 on read for 1s', 'line 1: "read" is not valid: expected write or sync'],
    ['at 1s rollback n1 30s for 1s', 'line 1: "30s" is not valid: expected by'],
    ['at 10m rot n1', `line 1: "at 10m rot n1" does not end within the scenario's 10 minutes`],
    [
      'at 9m59s pause n1 for 2s',
      `line 1: "at 9m59s pause n1 for 2s" does not end within the scenario's 10 minutes`,
    ],
    [
      'every 0s from 1s to 2s rot n1',
      'line 1: "0s" is not valid: expected an interval greater than zero',
    ],
    [
      'every 1s from 3s to 2s rot n1',
      'line 1: "2s" is not valid: expected an end at or after the start',
    ],
    ['every 1s to 2s rot n1', 'line 1: "to" is not valid: expected from'],
    ['every 1ms from 0s to 1m rot n1', 'line 1: there are more than 10000 faults'],
  ])('reports the line, the word and the expected input for %j', (text, message) => {
    const output = messageOf(text);
    expect(output.slice(0, message.length)).toBe(message);
    expect(output).not.toContain('\n');
  });
});
