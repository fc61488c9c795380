import type { IngressSettings } from '#proto/types/ingress/state.ts';
import { buffersOf } from './buffers.ts';

/*
 * How much HAProxy may take on. It can limit only numbers, but a slow download needs ten times the memory of a WebSocket.
 * So the limits allow what is open now, and as many slow downloads as the remaining memory would hold.
 */

export interface Capacity {
  /** For the connections and requests of all workers. */
  readonly bytesMax: number;
  readonly bufferBytes: number;
}

export interface WorkerLoad {
  /** Such as `3.0.11`. */
  readonly version: string;
  readonly connections: number;
  /** The connections with TLS that have ended since the worker's start. */
  readonly endedTls: number;
  /** Those that have been passed to tasks, including streams. */
  readonly requests: number;
  readonly streams: number;
  /** Changes in each second in which a request waits for memory. */
  readonly waitingSecond: number;
  /** The buffers and other objects in use. The size of the process would not do: it stays large after a crowd has left. */
  readonly poolBytes: number;
}

/** How many more a worker may take; negative above the bound. */
export interface Headroom {
  readonly connections: number;
  readonly requests: number;
}

export interface Measurement {
  /** All workers. The other fields describe the newest. */
  readonly workers: readonly WorkerLoad[];
  readonly load: WorkerLoad;
  readonly previous: WorkerLoad;
  readonly elapsedMs: number;
  /** The public frontends with their connections. */
  readonly frontends: readonly { readonly name: string; readonly open: number }[];
}

export interface Limits {
  readonly more: Headroom;
  readonly commands: readonly string[];
}

export const MIB = 1_024 * 1_024;
const NODE_SHARE = 1 / 4;
/** The size of a virtual machine may vary a little, and each change of the bound costs a reload. */
const STEP_BYTES = 32 * MIB;
/** New connections wait from this share on. The rest is for the requests of clients that are connected already. */
const ACCEPTING_SHARE = 0.8;
/** The state of TLS, which is in no pool. */
const CONNECTION_BYTES = 40 * 1_024;
/** A slow download fills one buffer at each of its two connections, one between them, and one that is being passed on. */
const REQUEST_BUFFERS = 4;
/** The state of a request, also in Lua, and what the allocator wastes. */
const REQUEST_BYTES = 32 * 1_024;
/** Each waiting request runs Lua ten times a second. */
const WAITING_MAX = 5_000;
/** Between tasks without data and previews (agent/core/containers/priorities.ts). */
const OOM_SCORE_MAX = 800;
/** Old workers cannot close the newest one completely. */
export const OPEN_MIN = 16;

export function capacityOf(settings: IngressSettings, nodeBytes: number): Capacity {
  const steps = Math.max(1, Math.round((nodeBytes * NODE_SHARE) / STEP_BYTES));
  return { bytesMax: settings.memoryBytesMax ?? steps * STEP_BYTES, bufferBytes: buffersOf(settings).bytes };
}

function requestBytesOf(bufferBytes: number): number {
  return REQUEST_BYTES + REQUEST_BUFFERS * bufferBytes;
}

/** A request that is no stream counts as a slow download, since it may become one at any moment. */
export function usedBytesOf({ bufferBytes }: Capacity, workers: readonly WorkerLoad[]): number {
  return workers.reduce((sum, load) => {
    const reservedBytes = (load.requests - load.streams) * requestBytesOf(bufferBytes);
    return sum + load.connections * CONNECTION_BYTES + Math.max(load.poolBytes, reservedBytes);
  }, 0);
}

/** `requestsEach`: how many slow downloads a new connection is expected to carry. */
export function headroomOf(
  { bytesMax, bufferBytes }: Capacity,
  usedBytes: number,
  requestsEach = 1,
): Headroom {
  const connectionBytes = CONNECTION_BYTES + requestsEach * requestBytesOf(bufferBytes);
  return {
    connections: Math.floor((bytesMax * ACCEPTING_SHARE - usedBytes) / connectionBytes),
    requests: Math.floor((bytesMax - usedBytes) / requestBytesOf(bufferBytes)),
  };
}

/** A waiting request has one buffer. */
export function waitingMaxOf({ bytesMax, bufferBytes }: Capacity): number {
  return Math.min(WAITING_MAX, Math.floor((bytesMax * (1 - ACCEPTING_SHARE)) / bufferBytes));
}

/** Killing a small HAProxy would free nothing. A crowded one goes before any task of production, and starts again at once. */
export function oomScoreOf({ bytesMax }: Capacity, usedBytes: number): number {
  const share = Math.min(1, usedBytes / (bytesMax * ACCEPTING_SHARE));
  return Math.round((share * OOM_SCORE_MAX) / 100) * 100;
}
