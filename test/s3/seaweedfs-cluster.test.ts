import { describe } from 'vitest';
import { clusterSuite } from './cluster-suite.js';

describe('three nodes with an encrypted bucket in SeaweedFS', () => {
  clusterSuite('SeaweedFS', { isEncrypted: true, size: 2 });
});
