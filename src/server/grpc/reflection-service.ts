import {
  createFileRegistry,
  fromJson,
  toBinary,
  type DescEnum,
  type DescExtension,
  type DescFile,
  type DescMessage,
  type DescService,
} from '@bufbuild/protobuf';
import { FileDescriptorProtoSchema, FileDescriptorSetSchema } from '@bufbuild/protobuf/wkt';
import { status as codes, type Server, type ServerDuplexStream } from '@grpc/grpc-js';
import { CLIENT_DESCRIPTORS } from '../../generated/client-descriptors.js';
import {
  ServerReflectionService,
  type ServerReflectionRequest,
  type ServerReflectionResponse,
} from '../../generated/grpc/reflection/v1/reflection.js';
import { ServerReflectionService as AlphaService } from '../../generated/grpc/reflection/v1alpha/reflection.js';
import { unreachable } from '../../stdx/unreachable.js';

type MessageResponse = ServerReflectionResponse['messageResponse'];

/** The responses to all requests that can succeed. */
interface Responses {
  readonly services: MessageResponse;
  readonly byFile: ReadonlyMap<string, MessageResponse>;
  readonly bySymbol: ReadonlyMap<string, MessageResponse>;
}

/** Built for the first request, because most nodes never get one. */
let built: Responses | undefined;

/** Adds both versions of gRPC server reflection, which differ only in their package name. */
export function addReflectionService(server: Server): void {
  for (const service of [ServerReflectionService, AlphaService])
    server.addService(service, { serverReflectionInfo: serve });
}

function serve(call: ServerDuplexStream<ServerReflectionRequest, ServerReflectionResponse>): void {
  call.on('data', (request: ServerReflectionRequest) => {
    // The access gate ends the stream of a caller who has lost the right to it.
    if (call.writableEnded) return;
    const messageResponse = respond(request, (built ??= buildResponses()));
    // A response is far larger than its request, so a client that does not read must wait.
    if (!call.write({ validHost: request.host, originalRequest: request, messageResponse }))
      call.pause();
  });
  call.on('drain', () => call.resume());
  call.on('end', () => call.end());
}

function respond(
  { messageRequest: request }: ServerReflectionRequest,
  responses: Responses,
): MessageResponse {
  if (request === undefined) return refusal(codes.INVALID_ARGUMENT, 'the request is empty');
  switch (request.$case) {
    case 'listServices':
      return responses.services;
    case 'fileByFilename':
      return responses.byFile.get(request.value) ?? refusal(codes.NOT_FOUND, 'unknown file');
    case 'fileContainingSymbol':
      return responses.bySymbol.get(request.value) ?? refusal(codes.NOT_FOUND, 'unknown symbol');
    // The client services declare no extensions.
    case 'fileContainingExtension':
      return refusal(codes.NOT_FOUND, 'unknown extension');
    case 'allExtensionNumbersOfType': {
      if (!responses.bySymbol.has(request.value)) return refusal(codes.NOT_FOUND, 'unknown type');
      const value = { baseTypeName: request.value, extensionNumber: [] };
      return { $case: 'allExtensionNumbersResponse', value };
    }
    default:
      return unreachable(request);
  }
}

function refusal(errorCode: codes, errorMessage: string): MessageResponse {
  return { $case: 'errorResponse', value: { errorCode, errorMessage } };
}

function buildResponses(): Responses {
  const registry = createFileRegistry(fromJson(FileDescriptorSetSchema, CLIENT_DESCRIPTORS));
  const files = [...registry.files];
  const encoded = new Map(
    files.map((file) => [file, toBinary(FileDescriptorProtoSchema, file.proto)]),
  );
  const byFile = new Map<string, MessageResponse>();
  for (const file of files) {
    const fileDescriptorProto = withImports(file).flatMap((one) => encoded.get(one) ?? []);
    byFile.set(file.proto.name, {
      $case: 'fileDescriptorResponse',
      value: { fileDescriptorProto },
    });
  }
  const bySymbol = new Map<string, MessageResponse>();
  for (const type of registry)
    for (const symbol of [type.typeName, ...membersOf(type)])
      bySymbol.set(symbol, byFile.get(type.file.proto.name));
  const service = files.flatMap((file) => file.services).map((one) => ({ name: one.typeName }));
  return { services: { $case: 'listServicesResponse', value: { service } }, byFile, bySymbol };
}

/** Returns the file, then each file that it imports, directly or not. */
function withImports(file: DescFile): DescFile[] {
  return [...new Set([file, ...file.dependencies.flatMap(withImports)])];
}

/** Returns the full names of a type's methods, fields or values. */
function membersOf(type: DescMessage | DescEnum | DescService | DescExtension): string[] {
  switch (type.kind) {
    case 'service':
      return type.methods.map(({ name }) => `${type.typeName}.${name}`);
    case 'message':
      return [...type.fields, ...type.oneofs].map(({ name }) => `${type.typeName}.${name}`);
    // A value is named in the scope around its enum.
    case 'enum':
      return type.values.map(({ name }) => type.typeName.slice(0, -type.name.length) + name);
    case 'extension':
      return [];
    default:
      return unreachable(type);
  }
}
