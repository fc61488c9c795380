import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http2';
import { codeOf, FAILURES, messageOf, ShoalError } from '../../base/errors.ts';
import { percentDecoded } from '../../base/text.ts';
import { type BuildInput, buildkitCodec } from './buildkit-codec.ts';

/** The names of the gRPC status codes; the index is the code. */
const CODES = [
  'OK',
  'CANCELLED',
  'UNKNOWN',
  'INVALID_ARGUMENT',
  'DEADLINE_EXCEEDED',
  'NOT_FOUND',
  'ALREADY_EXISTS',
  'PERMISSION_DENIED',
  'RESOURCE_EXHAUSTED',
  'FAILED_PRECONDITION',
  'ABORTED',
  'OUT_OF_RANGE',
  'UNIMPLEMENTED',
  'INTERNAL',
  'UNAVAILABLE',
  'DATA_LOSS',
  'UNAUTHENTICATED',
] as const;

export type GrpcCode = (typeof CODES)[number];

/** A detail of an error. `value` is JSON for BuildKit's types. */
export interface ErrorDetail {
  readonly typeUrl: string;
  readonly value: Uint8Array;
}

/** Maximum length of an error message. HTTP/2 headers have a size limit. */
const MESSAGE_CHARS_MAX = 4096;

/** A failed gRPC call, with the details that a client may use to show it. */
export class GrpcError extends Error {
  readonly code: GrpcCode;
  readonly details: readonly ErrorDetail[];

  constructor(code: GrpcCode, message: string, details: readonly ErrorDetail[] = [], options?: ErrorOptions) {
    super(message, options);
    this.name = 'GrpcError';
    this.code = code;
    this.details = details;
  }
}

/**
 * The error of all calls that a client cancels. It is shared, because each build cancels several and creating a stack
 * trace is slow.
 */
export const CANCELED = new GrpcError('CANCELLED', 'context canceled');

/** Converts any thrown value to the failure of a call. A ShoalError keeps its code and message. */
export function toGrpcError(error: unknown): GrpcError {
  if (error instanceof GrpcError) return error;
  if (!(error instanceof ShoalError))
    return new GrpcError('INTERNAL', messageOf(error), [], { cause: error });
  return new GrpcError(FAILURES[codeOf(error)].grpc, error.message, [], { cause: error });
}

/** Converts a failure that a peer sent as google.rpc.Status. */
export function errorOfStatus(code: number, message: string, details: readonly ErrorDetail[]): GrpcError {
  return new GrpcError(CODES[code] ?? 'UNKNOWN', message, details);
}

/** Converts a failure to google.rpc.Status. */
export function statusOf({ code, message, details }: GrpcError): BuildInput<'RpcStatus'> {
  const short = message.slice(0, MESSAGE_CHARS_MAX).toWellFormed();
  return { code: CODES.indexOf(code), message: short, details: [...details] };
}

/** Returns the trailers of a failed call. */
export function failureTrailers(failure: GrpcError): OutgoingHttpHeaders {
  const status = statusOf(failure);
  return {
    'grpc-status': String(status.code),
    'grpc-message': encodeURIComponent(status.message ?? '').replaceAll('%20', ' '),
    'grpc-status-details-bin': Buffer.from(buildkitCodec.encode('RpcStatus', status))
      .toString('base64')
      .replace(/=+$/, ''),
  };
}

/** Returns the failure that these headers or trailers report; undefined for success. */
export function failureIn(headers: IncomingHttpHeaders, path: string): GrpcError | undefined {
  const status = headers['grpc-status'];
  if (status === '0') return undefined;
  const message = percentDecoded(String(headers['grpc-message'] ?? ''));
  const code = status === undefined ? 'UNAVAILABLE' : (CODES[Number(status)] ?? 'UNKNOWN');
  return new GrpcError(code, message || `${path}: the client closed the connection`);
}
