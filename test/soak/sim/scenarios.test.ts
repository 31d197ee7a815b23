import { describe } from 'vitest';
import { playScenarios } from '../../support/sim/play-scenarios.js';

describe('the named scenarios, run in full,', () => {
  playScenarios(Infinity);
});
