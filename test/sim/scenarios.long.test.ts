import { describe } from 'vitest';
import { playScenarios } from '../support/sim/play-scenarios.js';

describe('the named scenarios, run until 30 s after their last fault,', () => {
  playScenarios(30_000);
});
