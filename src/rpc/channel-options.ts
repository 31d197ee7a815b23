import type { ChannelOptions } from '@grpc/grpc-js';
import { LIMITS } from '../core/limits.js';

/**
 * Flow-control window per stream. It holds several frames, so that no batch waits for a window
 * update.
 */
export const WINDOW_BYTES = 2 * 1024 * 1024;

export const KEEPALIVE_MS = 5_000;

/**
 * Options shared by client and server channels. Keepalive detects a dead host within 15 s. It
 * tolerates a 10 s process pause, which starting a large batch of operations can cause. An idle
 * connection skips most pings: see `pingRarelyWhileIdle`.
 */
export const COMMON_OPTIONS: ChannelOptions = {
  'grpc.max_receive_message_length': LIMITS.grpcReceiveBytes,
  'grpc.keepalive_time_ms': KEEPALIVE_MS,
  'grpc.keepalive_timeout_ms': 10_000,
  'grpc.enable_channelz': 0,
  'grpc-node.flow_control_window': WINDOW_BYTES,
};

/** Options for a client channel with a dedicated connection, no proxy and no automatic retries. */
export const CHANNEL_OPTIONS: ChannelOptions = {
  ...COMMON_OPTIONS,
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_http_proxy': 0,
  'grpc.enable_retries': 0,
  // gRPC reports a message as written once it enters the retry buffer, even with retries off. That
  // would hide 1 MiB per stream from the queue limits.
  'grpc.per_rpc_retry_buffer_size': 0,
  'grpc.service_config_disable_resolution': 1,
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1_000,
};

/** In a session's response, the node's cluster id. In any request, the cluster that it is meant for. */
export const CLUSTER_HEADER = 'kv-cluster-id';

/** The response header that lists a node's namespace modes. Nodes that know only lww omit it. */
export const MODES_HEADER = 'kv-modes';

/** The response header with the newest metadata format that a node reads. */
export const FORMAT_HEADER = 'kv-format';

/** The response header with the milliseconds until a new process wants its full share of operations. */
export const WARM_UP_HEADER = 'kv-warm-up-ms';

/** The response header of a node that serves the parts of direct operations. */
export const DIRECT_HEADER = 'kv-direct';

/** The response header by which a router identifies itself. It holds the router's data centre. */
export const ROUTER_HEADER = 'kv-router';
