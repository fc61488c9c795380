import { X509Certificate } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import type { Log } from '#proto/base/log.ts';
import type { ServeOpts } from '#proto/http/server.ts';
import type { CompleteReply } from '#proto/http/types.ts';
import { writeReply } from '#proto/http/write-reply.ts';

const FILE = /^\/(assets\/[^?]*|shoal\.tgz|authority\.der)?(?=\?|$)/;

/** Made once: anyone may ask for it. */
let client: Promise<Buffer> | undefined;

/**
 * Answers requests for the console's files, the client and the authority's root before the gate: they must load without
 * a login, and without a leader. `root` is in PEM.
 */
export function publicFiles(root: string, log: Log): NonNullable<ServeOpts['intercept']> {
  return ({ method, url = '', headers }, response) => {
    const path = FILE.exec(url)?.[0];
    if (path === undefined || (method !== 'GET' && method !== 'HEAD')) return undefined;
    return fileAt(path, headers, root)
      .then((reply) => writeReply(response, reply))
      .catch((err: unknown) => {
        log.error('cannot send a file', { path, err });
        response.destroy();
      });
  };
}

/** The modules are loaded on demand: many clusters use the port for commands only. */
async function fileAt(path: string, headers: IncomingHttpHeaders, root: string): Promise<CompleteReply> {
  // In DER, its SHA-256 digest is the cluster's fingerprint, and it cannot hide a second certificate.
  if (path === '/authority.der') return bytesReply(new X509Certificate(root).raw);
  if (path !== '/shoal.tgz') return await (await import('../console/files.ts')).consoleFile(path, headers);
  client ??= import('../client/archive.ts').then(({ clientArchive }) => clientArchive());
  client.catch(() => {
    client = undefined;
  });
  return bytesReply(await client);
}

function bytesReply(body: Buffer): CompleteReply {
  return { kind: 'bytes', status: 200, contentType: 'application/octet-stream', body };
}
