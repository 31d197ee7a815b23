import { describeSeeds } from './seeds.js';

describeSeeds('redis');
