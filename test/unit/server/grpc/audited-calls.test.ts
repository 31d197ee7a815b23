import { readdirSync } from 'node:fs';
import type { ServiceDefinition } from '@grpc/grpc-js';
import { expect, it } from 'vitest';
import { ADMIN_METHODS } from '../../../../src/rpc/admin-methods.js';
import { ACCESS_RULES, needOf } from '../../../../src/server/grpc/access-rules.js';
import { describeChange } from '../../../../src/server/grpc/audited-calls.js';
import { methodName } from '../../../../src/server/grpc/forwarded-call.js';

const GENERATED = new URL('../../../../src/generated/kv/v1/', import.meta.url);

/** The methods whose empty request leaves no record of a change. Add one only if it changes nothing. */
const UNRECORDED = [
  // Audited as data, or as the method that they carry.
  ...['Session', 'Get', 'Exists', 'Put', 'Delete', 'Transact', 'Scan', 'Owners', 'Forward'],
  ...['Changes', 'ReadKeys', 'ReadRange', 'Commit'],
  // They only read, and `EndSnapshot` is how an operator ends that of another.
  ...['GetMany', 'OpenSnapshot', 'RenewSnapshot', 'CloseSnapshot'],
  'Settings',
  ...['Describe', 'Tick', 'Watch', 'Audit', 'ChangeAudit', 'WhoAmI', 'ListUsers', 'ListIds'],
  // A router's own calls. A failed login is audited as one.
  ...['CheckLogin', 'RecheckLogins', 'ReportRouter'],
  // Their rows say twice that they only read: any user may call them, and a client may resend them.
  ...ADMIN_METHODS.filter(
    (row) => row.access === 'view-cluster' && 'repeatable' in row && row.repeatable === true,
  ).map(({ definition }) => methodName(definition.path)),
];

async function clientMethods(): Promise<readonly ServiceDefinition[string][]> {
  const modules = await Promise.all(
    readdirSync(GENERATED).map(
      (file) => import(new URL(file, GENERATED).href) as Promise<Record<string, ServiceDefinition>>,
    ),
  );
  return modules
    .flatMap((exported) => Object.entries(exported))
    .flatMap(([name, service]) => (name.endsWith('Service') ? Object.values(service) : []));
}

it('every client method is audited, unless it is listed as changing nothing', async () => {
  const unrecorded = (await clientMethods()).flatMap(({ path, requestDeserialize }) => {
    const method = methodName(path);
    const request: unknown = requestDeserialize(Buffer.alloc(0));
    const { action } = needOf(ACCESS_RULES.get(path) ?? 'public', request);
    return describeChange({ method, action, request }) === undefined ? [method] : [];
  });
  expect(unrecorded.toSorted()).toEqual(UNRECORDED.toSorted());
});
