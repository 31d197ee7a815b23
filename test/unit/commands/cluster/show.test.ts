import { expect, it } from 'vitest';
import ClusterShow from '../../../../src/commands/cluster/show.js';
import { DESCRIBE } from '../../../support/views/every-field.js';
import { exampleStatus } from '../../../support/views/example-views.js';
import { runCommand } from '../../../support/cli/run-command.js';

it("kv cluster show reports the cluster's replication factor, not the default namespace's", async () => {
  const nodes = {
    status: async () => ({ ...exampleStatus, replicationFactor: 1 }),
    describe: async () => ({ ...DESCRIBE, replicationFactor: 3 }),
  };
  const { stdout } = await runCommand(ClusterShow, ['--json'], { nodes });
  expect(JSON.parse(stdout)).toMatchObject({ result: { replicationFactor: 3 } });
});
