import { describeSeeds } from './seeds.js';

describeSeeds('serial');
