import { badUsage } from '../../../core/errors.js';
import { isName } from '../../../core/metadata/names.js';
import { SECURITY_STAGES } from '../../../core/security/security-state.js';
import {
  SecurityService,
  type RevokeNodeRequest,
  type RevokeRouterRequest,
  type SetStageRequest,
} from '../../../generated/kv/v1/security.js';
import { unary } from '../../../server/grpc/unary-handler.js';
import type { SecurityAdmin } from '../../security/security-admin.js';
import type { ClientServiceEnv } from './client-facade.js';

/** Serves kv.v1.Security on the listener. `admin` throws while the node is starting. */
export function addSecurityService(env: ClientServiceEnv, admin: () => SecurityAdmin): void {
  env.listener.server.addService(SecurityService, {
    setStage: unary(env, async (request: SetStageRequest, ms, by) => {
      const stage = SECURITY_STAGES.find((one) => one === request.stage);
      if (stage === undefined) throw badUsage(`unknown stage: use ${SECURITY_STAGES.join(', ')}`);
      return await admin().setStage({ ...request, stage }, ms, by);
    }),
    revokeNode: unary(env, async ({ name, nowMs }: RevokeNodeRequest, ms, by) => {
      if (!isName(name)) throw badUsage('that is not a valid node name');
      return await admin().revokeNode({ name, nowMs }, ms, by);
    }),
    revokeRouter: unary(env, async ({ name, nowMs }: RevokeRouterRequest, ms, by) => {
      if (!isName(name)) throw badUsage('that is not a valid router name');
      return await admin().revokeRouter({ name, nowMs }, ms, by);
    }),
  });
}
