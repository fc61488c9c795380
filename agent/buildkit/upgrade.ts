import { skipBody } from '#proto/http/body.ts';
import { type Route, route } from '#proto/http/router.ts';
import type { ApiHandler, ApiRequest, UpgradeEvent } from '#proto/http/types.ts';
import { TakenSocket } from '#proto/rpc/h2/taken-socket.ts';
import type { BuildkitService } from './api/service.ts';
import type { BuildkitModules } from './modules.ts';

/**
 * Returns a function that loads BuildKit's API on its first call, which saves memory on nodes that never build. Tests can
 * pass `solve` to replace the builder.
 */
export function lazyBuildkit(
  modules: Omit<BuildkitModules, 'solve'> & Partial<BuildkitModules>,
): () => Promise<BuildkitService> {
  let opened: Promise<BuildkitService> | undefined;
  const open = async (): Promise<BuildkitService> => {
    const { BuildkitService } = await import('./api/service.ts');
    const { solve } = await import('../core/build/builder.ts');
    return new BuildkitService({ solve, ...modules });
  };
  return () => (opened ??= open());
}

/** Returns the routes on which build clients switch to HTTP/2. */
export function buildkitRoutes(
  { log }: Pick<BuildkitModules, 'log'>,
  service: () => Promise<BuildkitService>,
): Route[] {
  const handle: ApiHandler = async (request) => {
    // dockerode sends an empty chunked body, whose last chunk must not reach HTTP/2.
    await skipBody(request);
    const connection = request.upgrade('h2c');
    const [, socket] = connection;
    connect(request, connection, service).catch((err: unknown) => {
      log.warn('connection of a build client failed', { err });
      socket.destroy();
    });
    return { kind: 'hijacked' };
  };
  return [route('POST /grpc', 'build', handle), route('POST /session', 'build', handle)];
}

async function connect(
  client: ApiRequest,
  [request, socket, early]: UpgradeEvent,
  service: () => Promise<BuildkitService>,
): Promise<void> {
  const taken = await TakenSocket.take(socket, early);
  if (!taken) return;
  if (request.url?.endsWith('/session')) await (await service()).openSession(client.caller, request, taken);
  // Some clients connect only to see whether the daemon accepts them, which must not load BuildKit.
  else if (await taken.hasData()) (await service()).serve(client, taken);
  else socket.destroy();
}
