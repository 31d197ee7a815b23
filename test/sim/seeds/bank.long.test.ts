import { describeSeeds } from './seeds.js';

describeSeeds('bank');
