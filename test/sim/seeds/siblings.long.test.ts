import { describeSeeds } from './seeds.js';

describeSeeds('siblings');
