/** What every load sends, and what it reports. */
export const KINDS = ['write', 'read'] as const;
export type Kind = (typeof KINDS)[number];
export const KIND_TITLES = { write: 'durable writes', read: 'linearizable reads' } as const;

export const KEY = 'key';
export const KEYS = 100_000;
export const MIXED_KEYS = 10_000;
export const VALUE = 'v'.repeat(128);
/** The requests in flight on a gRPC connection that they share. */
export const STREAMS_MAX = 16;

export interface Load {
  readonly kind: Kind;
  readonly inFlight: number;
  readonly seconds: number;
}

export interface Throughput {
  /** All of them succeeded: a load throws if one fails. */
  readonly requests: number;
  readonly perSecond: number;
  readonly p99Ms: number;
}

/** Reads and writes of random keys among `MIXED_KEYS`, which must exist. */
export interface MixedLoad extends Omit<Load, 'kind'> {
  readonly writePercent: number;
}

export interface Latency {
  readonly medianMs: number;
  readonly p99Ms: number;
}

/** The result of a `MixedLoad`. */
export interface Measurement {
  /** Those that succeeded, without the paced reads. */
  readonly requests: number;
  readonly pacedReads: number;
  readonly seconds: number;
  /** Of all nodes together. */
  readonly nodeCpuMs: number;
  readonly leaderCpuMs: number;
  readonly clientCpuMs: number;
  /** Includes the paced reads. A latency is missing if a library sent the load, or if no such request succeeded. */
  readonly readLatency?: Latency;
  readonly writeLatency?: Latency;
  /** Acknowledged writes, including those before and after the measured time. */
  readonly writes: number;
  /** Failed requests, including those before and after the measured time. */
  readonly errors: number;
}

const RANGE_REQUEST = Buffer.concat([Buffer.of(0x0a, KEY.length), Buffer.from(KEY)]);

/** The gRPC calls for etcd, encoded by hand because h2load sends a file. */
export const GRPC_CALLS = {
  write: { path: '/etcdserverpb.KV/Put', body: encodeGrpcPut(VALUE) },
  read: { path: '/etcdserverpb.KV/Range', body: encodeGrpcFrame(RANGE_REQUEST) },
} as const;

export const GRPC_WATCH = {
  path: '/etcdserverpb.Watch/Watch',
  body: encodeGrpcFrame(Buffer.concat([Buffer.of(0x0a, RANGE_REQUEST.length), RANGE_REQUEST])),
} as const;

/** The value is field 2. It must be ASCII and shorter than 16 KiB, because its length gets a varint of two bytes. */
export function encodeGrpcPut(value: string): Buffer {
  const header = Buffer.of(0x12, 0x80 | (value.length & 0x7f), value.length >> 7);
  return encodeGrpcFrame(Buffer.concat([RANGE_REQUEST, header, Buffer.from(value)]));
}

function encodeGrpcFrame(message: Buffer): Buffer {
  const header = Buffer.alloc(5);
  header.writeUInt32BE(message.length, 1);
  return Buffer.concat([header, message]);
}
