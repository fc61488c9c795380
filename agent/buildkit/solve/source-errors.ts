import { messageOf } from '#proto/base/errors.ts';
import { type ErrorDetail, GrpcError } from '#proto/rpc/h2/status.ts';

/** The Dockerfile of a build, which clients print around the line of an error. */
export interface SourceFile {
  readonly name: string;
  readonly text: string;
}

export interface ErrorPlace {
  /** From 1. */
  readonly line?: number | undefined;
  /** Default: `line`. */
  readonly endLine?: number | undefined;
  /** Digest of the failed vertex. The client prints its output again with the error. */
  readonly vertex?: string | undefined;
  readonly exitCode?: number | undefined;
}

const TYPES = 'github.com/moby/buildkit';

function detail(type: string, value: unknown): ErrorDetail {
  return { typeUrl: `${TYPES}/${type}+json`, value: Buffer.from(JSON.stringify(value)) };
}

/**
 * Converts a build failure to a gRPC error with the details that clients need to show the Dockerfile line and the
 * instruction's output.
 */
export function sourceError(
  error: unknown,
  { name, text }: SourceFile,
  { line, endLine = line, vertex, exitCode }: ErrorPlace,
): GrpcError {
  const info = { filename: name, data: Buffer.from(text).toString('base64'), language: 'Dockerfile' };
  const details = [
    line !== undefined &&
      detail('errdefs.Source', { info, ranges: [{ start: { line }, end: { line: endLine } }] }),
    vertex !== undefined && detail('errdefs.Vertex', { digest: vertex }),
    exitCode !== undefined && detail('gatewayapi.ExitMessage', { Code: exitCode }),
  ];
  return new GrpcError(
    'UNKNOWN',
    messageOf(error),
    details.filter((one) => one !== false),
    { cause: error },
  );
}

/** Returns the error for an unknown subrequest (`docker build --call`). The client shows it as not supported. */
export function subrequestError(name: string): GrpcError {
  return new GrpcError('UNIMPLEMENTED', `unsupported request ${name}`, [
    detail('errdefs.Subrequest', { name }),
  ]);
}
