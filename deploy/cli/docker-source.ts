import { Option } from 'commander';
import { ApiError, callApi } from '#proto/api/client.ts';
import { messageOf, refused } from '#proto/base/errors.ts';
import { endpointOf, type TlsFlags } from './endpoint.ts';
import { EngineClient } from './engine-client.ts';
import { dialStdio } from './ssh/dial-stdio.ts';
import { parseSshTarget } from './ssh/target.ts';

/** Options of the commands that read from a Docker daemon. */
export interface SourceOpts extends TlsFlags {
  readonly from: string;
}

/** Returns the command-line options for SourceOpts. The TLS options have the same names as in docker's client. */
export function sourceOptions(what: string): Option[] {
  return [
    new Option('--from <host>', `${what}: unix://, tcp:// or ssh://, or a context of docker`).default(
      'unix:///var/run/docker.sock',
    ),
    new Option('--tls', 'connect to it by TLS'),
    new Option('--tlsverify', 'connect to it by TLS, and verify its certificate'),
    new Option('--tlscacert <file>', 'certificates that it must be signed by'),
    new Option('--tlscert <file>', 'certificate of this client'),
    new Option('--tlskey <file>', 'key of this client'),
  ];
}

/** Creates a client for a Docker daemon of any release. If the daemon is older, the client uses the daemon's API version. */
export async function sourceClient(opts: SourceOpts): Promise<EngineClient> {
  const { host, tls } = endpointOf(opts.from, opts);
  const target = host.startsWith('ssh://') ? parseSshTarget(host) : undefined;
  const dial = target ? () => Promise.resolve(dialStdio(target)) : host;
  const client = new EngineClient(dial, undefined, tls);
  try {
    await callApi(client, 'GET /version');
    return client;
  } catch (error) {
    const older =
      error instanceof ApiError && /Maximum supported API version is (\d+\.\d+)/.exec(error.message);
    if (older) return new EngineClient(dial, older[1], tls);
    if (error instanceof ApiError) throw error;
    const reason = messageOf(error).trim() || 'it ended the connection';
    const message = `cannot reach the Docker daemon at ${host}: ${reason}; name its address with --from, and TLS with --tlsverify`;
    throw refused(message, { cause: error });
  }
}
