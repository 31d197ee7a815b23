import { describe } from 'vitest';
import { clusterSuite } from './cluster-suite.js';

describe('three nodes with a plain bucket in rclone', () => {
  clusterSuite('rclone', { isEncrypted: false, size: 4 });
});
