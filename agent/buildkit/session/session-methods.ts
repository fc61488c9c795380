import type { BuildMessage } from '#proto/rpc/h2/buildkit-codec.ts';
import type { RemoteMethod } from '#proto/rpc/h2/client.ts';

/*
 * The gRPC methods that a build client serves on its session. A client lists those it offers when it opens the session;
 * the others must not be called.
 */

function remote<Request extends BuildMessage, Response extends BuildMessage>(
  path: string,
  request: Request,
  response: Response,
): RemoteMethod<Request, Response> {
  return { path, request, response };
}

export const FETCH_FILES = remote('/moby.filesync.v1.FileSync/DiffCopy', 'Packet', 'Packet');

/** Receives a result as files. */
export const SEND_FILES = remote('/moby.filesync.v1.FileSend/DiffCopy', 'Packet', 'Packet');

/** Receives a result as one archive. Same gRPC path as SEND_FILES: the client knows which message type to expect. */
export const SEND_ARCHIVE = remote('/moby.filesync.v1.FileSend/DiffCopy', 'Bytes', 'Bytes');

export const GET_CREDENTIALS = remote(
  '/moby.filesync.v1.Auth/Credentials',
  'CredentialsRequest',
  'Credentials',
);

export const GET_SECRET = remote('/moby.buildkit.secrets.v1.Secrets/GetSecret', 'SecretRequest', 'Bytes');

export const CHECK_AGENT = remote('/moby.sshforward.v1.SSH/CheckAgent', 'AgentRequest', 'Empty');

export const FORWARD_AGENT = remote('/moby.sshforward.v1.SSH/ForwardAgent', 'Bytes', 'Bytes');

/** Reads what the client got on its standard input. */
export const PULL_UPLOAD = remote('/moby.upload.v1.Upload/Pull', 'Bytes', 'Bytes');

export const CHECK_POLICY = remote(
  '/moby.buildkit.v1.sourcepolicy.policysession.PolicyVerifier/CheckPolicy',
  'PolicyQuestion',
  'PolicyAnswer',
);
export const CHECK_HEALTH = remote('/grpc.health.v1.Health/Check', 'Empty', 'HealthStatus');

/** Reads a blob from a folder of the client in the form of an OCI layout. */
export const READ_BLOB = remote('/containerd.services.content.v1.Content/Read', 'BlobRequest', 'BlobPart');

export const WRITE_BLOB = remote('/containerd.services.content.v1.Content/Write', 'BlobWrite', 'BlobWritten');
