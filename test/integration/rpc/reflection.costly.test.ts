import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import {
  create,
  createFileRegistry,
  fromBinary,
  fromJson,
  toBinary,
  toJson,
  type JsonValue,
} from '@bufbuild/protobuf';
import {
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema,
  type FileDescriptorProto,
} from '@bufbuild/protobuf/wkt';
import { Client, credentials, status as codes, type ServiceDefinition } from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ACCESS_RULES } from '../../../src/server/grpc/access-rules.js';
import { assert } from '../../../src/stdx/assert.js';
import { openClientPort, type ClientPort } from '../../support/rpc/grpc-fixtures.js';

const PROTO = fileURLToPath(new URL('../../../proto', import.meta.url));
const PROTOC = createRequire(import.meta.url).resolve('protoc/protoc.cjs');

interface Reply {
  readonly originalRequest?: object;
  readonly listServicesResponse?: { readonly service: readonly { readonly name: string }[] };
  readonly fileDescriptorResponse?: { readonly fileDescriptorProto: readonly Buffer[] };
  readonly allExtensionNumbersResponse?: { readonly baseTypeName: string };
  readonly errorResponse?: { readonly errorCode: number };
}

let port: ClientPort;
let client: Client;
let folder: string;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'kv-reflection-'));
  port = await openClientPort();
  client = new Client(`127.0.0.1:${port.port}`, credentials.createInsecure(), {
    'grpc.enable_http_proxy': 0,
  });
});

afterAll(() => {
  client.close();
  port.close();
  rmSync(folder, { recursive: true });
});

/** Runs protoc, which rejects an invalid descriptor, and returns the files that it compiled. */
function protoc(...args: readonly string[]): FileDescriptorProto[] {
  const out = join(folder, 'out.pb');
  execFileSync(process.execPath, [PROTOC, `--descriptor_set_out=${out}`, ...args]);
  return fromBinary(FileDescriptorSetSchema, readFileSync(out)).file;
}

function byName(files: readonly FileDescriptorProto[]): Record<string, JsonValue> {
  return Object.fromEntries(
    files.map((file) => [file.name, toJson(FileDescriptorProtoSchema, file)]),
  );
}

function filesIn(reply: Reply | undefined): FileDescriptorProto[] {
  const files = reply?.fileDescriptorResponse?.fileDescriptorProto ?? [];
  return files.map((bytes) => fromBinary(FileDescriptorProtoSchema, bytes));
}

describe.each(['v1', 'v1alpha'])('reflection %s', (version) => {
  const definition = loadSync(`grpc/reflection/${version}/reflection.proto`, {
    includeDirs: [PROTO],
  })[`grpc.reflection.${version}.ServerReflection`] as ServiceDefinition;
  const info = definition['ServerReflectionInfo']!;

  /** Sends the requests on one stream, and returns the replies once the server has ended it. */
  function send(...requests: readonly object[]): Promise<Reply[]> {
    const { path, requestSerialize, responseDeserialize } = info;
    const call = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
    for (const request of requests) call.write(request);
    call.end();
    return call.toArray() as Promise<Reply[]>;
  }

  async function services(): Promise<string[]> {
    const [reply] = await send({ listServices: '' });
    return reply?.listServicesResponse?.service.map(({ name }) => name) ?? [];
  }

  async function describeService(name: string) {
    const files = filesIn((await send({ fileContainingSymbol: name }))[0]);
    const find = (path: string) => files.find((file) => file.name === path);
    const service = createFileRegistry(files[0]!, find).getService(name);
    assert(service !== undefined, 'the first file declares the service');
    return service;
  }

  /** Calls a unary method with nothing but what reflection says about it. */
  async function invoke(service: string, method: string, request: JsonValue): Promise<unknown> {
    const { methods } = await describeService(service);
    const found = methods.find(({ name }) => name === method);
    assert(found !== undefined, 'the service has the method');
    const { input, output } = found;
    return await new Promise((resolve, reject) => {
      client.makeUnaryRequest(
        `/${service}/${method}`,
        (json: JsonValue) => Buffer.from(toBinary(input, fromJson(input, json))),
        (bytes) => toJson(output, fromBinary(output, bytes)),
        request,
        (error, response) => (error === null ? resolve(response) : reject(error)),
      );
    });
  }

  it('lists exactly the methods that the client port serves', async () => {
    const paths: string[] = [];
    for (const service of await services())
      for (const { name } of (await describeService(service)).methods)
        paths.push(`/${service}/${name}`);
    expect(paths.sort()).toEqual([...ACCESS_RULES.keys()].sort());
  });

  it('serves descriptors that protoc accepts, and that match the proto files', async () => {
    const replies = await send(...(await services()).map((one) => ({ fileContainingSymbol: one })));
    const served = new Map(replies.flatMap(filesIn).map((file) => [file.name, file]));
    const set = create(FileDescriptorSetSchema, { file: [...served.values()] });
    writeFileSync(join(folder, 'in.pb'), toBinary(FileDescriptorSetSchema, set));
    protoc(`--descriptor_set_in=${join(folder, 'in.pb')}`, ...served.keys());
    const sources = readdirSync(PROTO, { recursive: true, encoding: 'utf8' }).filter(
      (path) => path.endsWith('.proto') && !path.includes('peer'),
    );
    expect(byName(set.file)).toEqual(byName(protoc(`--proto_path=${PROTO}`, ...sources)));
  });

  it('gives a client enough to read a key and to check health', async () => {
    expect(await invoke('kv.v1.Kv', 'Get', { key: 'aw==' })).toMatchObject({ value: 'dg==' });
    expect(await invoke('grpc.health.v1.Health', 'Check', {})).toEqual({ status: 'NOT_SERVING' });
  });

  it.each([
    [{ fileContainingSymbol: 'kv.v1.Admin.Status' }, 'kv/v1/admin.proto'],
    [{ fileContainingSymbol: 'kv.v1.GetRequest' }, 'kv/v1/kv.proto'],
    [{ fileContainingSymbol: 'kv.v1.GetRequest.key' }, 'kv/v1/kv.proto'],
    [{ fileContainingSymbol: 'grpc.health.v1.HealthCheckResponse.SERVING' }, 'health.proto'],
    [{ fileByFilename: 'kv/v1/backup.proto' }, 'kv/v1/backup.proto'],
  ])('answers %j with that file first', async (request, file) => {
    const [reply] = await send(request);
    expect(filesIn(reply)[0]?.name).toContain(file);
    expect(reply?.originalRequest).toEqual(request);
  });

  it('answers what it does not know with an error, and keeps the stream open', async () => {
    const unknown = [
      { fileContainingSymbol: 'kv.peer.v1.Peer' },
      { fileContainingSymbol: 'kv.v1.Kv.Nothing' },
      { fileByFilename: 'kv/peer/v1/peer.proto' },
      { fileByFilename: '__proto__' },
      { fileContainingExtension: { containingType: 'kv.v1.GetRequest', extensionNumber: 99 } },
      { allExtensionNumbersOfType: 'kv.v1.Nothing' },
    ];
    const replies = await send(...unknown, {}, { allExtensionNumbersOfType: 'kv.v1.GetRequest' });
    expect(replies.map((reply) => reply.errorResponse?.errorCode)).toEqual([
      ...unknown.map(() => codes.NOT_FOUND),
      codes.INVALID_ARGUMENT,
      undefined,
    ]);
    expect(replies.at(-1)?.allExtensionNumbersResponse?.baseTypeName).toBe('kv.v1.GetRequest');
  });

  it('answers every request of a client that asks faster than it reads', async () => {
    const requests = Array.from({ length: 100 }, () => ({ fileByFilename: 'kv/v1/admin.proto' }));
    const replies = await send(...requests);
    expect(replies.filter((reply) => reply.fileDescriptorResponse)).toHaveLength(100);
  });
});
