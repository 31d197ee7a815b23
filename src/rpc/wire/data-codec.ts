import type { DataReply, DataRequest } from '../../core/messages.js';
import { dataReplyBytes, readDataReply, writeDataReply } from './data-reply.js';
import { dataRequestBytes, readDataRequest, writeDataRequest } from './data-request.js';
import type { PeerCodec } from './peer-frame.js';

/**
 * The data stream codec. It bypasses generated code, because these frames are most of a cluster's
 * traffic.
 */
export const dataCodec: PeerCodec<DataRequest, DataReply> = {
  requestBytes: dataRequestBytes,
  writeRequest: writeDataRequest,
  replyBytes: dataReplyBytes,
  writeReply: writeDataReply,
  readRequest: readDataRequest,
  readReply: readDataReply,
};
