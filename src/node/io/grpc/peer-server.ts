import type { handleUnaryCall } from '@grpc/grpc-js';
import { KvError } from '../../../core/errors.js';
import type {
  ControlReply,
  ControlRequest,
  DataReply,
  DataRequest,
} from '../../../core/messages.js';
import {
  PeerService,
  type MetaRequest as MetaRequestMessage,
  type MetaResponse as MetaResponseMessage,
  type RepairRequest as RepairRequestMessage,
  type RepairResponse as RepairResponseMessage,
} from '../../../generated/kv/peer/v1/peer.js';
import { BadFrame } from '../../../rpc/wire/bad-frame.js';
import { controlCodec } from '../../../rpc/wire/control-codec.js';
import { dataCodec } from '../../../rpc/wire/data-codec.js';
import { errorToMessage } from '../../../rpc/wire/error-message.js';
import { metaReplyBody, metaRequestOf } from '../../../rpc/wire/meta-message.js';
import { repairQuestionOf, repairReplyBody } from '../../../rpc/wire/repair-message.js';
import { required } from '../../../rpc/wire/required.js';
import { failure, toKvError } from './failure.js';
import type { Call } from './grpc-listener.js';
import { PeerServing, refuseHello, type PeerNode, type PeerProtocol } from './peer-serving.js';
import { rawMethod } from './raw-method.js';
import type { FrameServerCall, ServingEnv } from './serving-stream.js';

/**
 * Serves kv.peer.v1 on the listener. Rejects calls until the node exists, and calls from peers that
 * it does not admit.
 */
export function addPeerService(env: ServingEnv, node: () => PeerNode | undefined): void {
  const stream =
    <Q, R>(protocol: (node: PeerNode) => PeerProtocol<Q, R>) =>
    (call: FrameServerCall): void => {
      const present = node();
      if (present === undefined) call.emit('error', failure(notReady()));
      else new PeerServing(present, protocol(present), { ...env, call }).start();
    };
  const unary =
    <Q, R>(answer: (request: Q, node: PeerNode, call: Call) => Promise<R>): handleUnaryCall<Q, R> =>
    (call, callback) => {
      const present = node();
      const answered =
        present === undefined ? Promise.reject(notReady()) : answer(call.request, present, call);
      answered.then(
        (response) => {
          callback(null, response);
        },
        (error: unknown) => {
          if (error instanceof BadFrame) env.listener.disconnect(call, error.message);
          callback(failure(toKvError(error)));
        },
      );
    };
  env.listener.server.addService(
    {
      ...PeerService,
      data: rawMethod(PeerService.data),
      control: rawMethod(PeerService.control),
    },
    {
      data: stream(dataProtocol),
      control: stream(controlProtocol),
      meta: unary(answerMeta),
      repair: unary(answerRepair),
    },
  );
}

function dataProtocol({ handler }: PeerNode): PeerProtocol<DataRequest, DataReply> {
  return {
    codec: dataCodec,
    serve: (from, call, done) => {
      handler.data(from, call, done);
    },
  };
}

function controlProtocol({
  handler,
}: PeerNode): PeerProtocol<ControlRequest, ControlReply | KvError> {
  return {
    codec: controlCodec,
    serve: (from, { request, remainingMs }, done) => {
      handler.control(from, request, remainingMs).then(done, (error: unknown) => {
        done(toKvError(error));
      });
    },
  };
}

async function answerMeta(
  { hello, remainingMs, body }: MetaRequestMessage,
  node: PeerNode,
  call: Call,
): Promise<MetaResponseMessage> {
  const remote = required(hello);
  const refusal = refuseHello(node, call, remote);
  if (refusal !== undefined)
    return {
      hello: refusal.hello,
      body: { $case: 'refused', value: errorToMessage(refusal.error) },
    };
  const request = metaRequestOf(body);
  // A node may only ask to join under the name in its certificate.
  const unproven = request.kind === 'join' ? node.authenticate(call, request.member) : undefined;
  if (unproven !== undefined) throw unproven;
  const reply = await node.handler.meta(remote, request, remainingMs);
  return { hello: node.hello(), body: metaReplyBody(reply) };
}

async function answerRepair(
  { hello, remainingMs, epoch, namespace, body }: RepairRequestMessage,
  node: PeerNode,
  call: Call,
): Promise<RepairResponseMessage> {
  const remote = required(hello);
  const refusal = refuseHello(node, call, remote);
  if (refusal !== undefined)
    return {
      hello: refusal.hello,
      body: { $case: 'refused', value: errorToMessage(refusal.error) },
    };
  const request = { epoch, namespace, question: repairQuestionOf(body) };
  const reply = await node.handler.repair(remote, request, remainingMs);
  return { hello: node.hello(), body: repairReplyBody(reply) };
}

function notReady(): KvError {
  return new KvError('KV_NOT_READY', 'the node is starting');
}
