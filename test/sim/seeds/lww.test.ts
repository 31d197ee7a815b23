import { describeSeeds } from './seeds.js';

describeSeeds('lww');
