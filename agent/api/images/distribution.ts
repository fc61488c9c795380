import { ShoalError } from '#proto/base/errors.ts';
import { mayTake } from '#proto/http/access.ts';
import { parseAuthObject, registryAuth } from '#proto/http/registry-auth.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, json, type Reply } from '#proto/http/types.ts';
import type { RegistryAuth } from '../../core/engine.ts';
import type { Images } from '../../core/image/images.ts';
import type { Registries } from '../../core/registry/registries.ts';

export interface DistributionRouteModules {
  readonly images: Pick<Images, 'inspect' | 'checkUse'>;
  readonly registries: Pick<Registries, 'login'>;
}

/** Routes that resolve image references in registries (/distribution/…) and check credentials (/auth). */
export function distributionRoutes(modules: DistributionRouteModules): Route[] {
  return [
    route('GET /distribution/{name*}/json', 'deploy', (request) => inspect(request, modules)),
    route('POST /auth', 'deploy', (request) => login(request, modules)),
  ];
}

async function inspect(
  { ref, headers, signal, caller }: ApiRequest,
  { images }: DistributionRouteModules,
): Promise<Reply> {
  const auth = registryAuth(headers);
  const isOwn = (project: string): boolean => mayTake(caller, 'deploy', project);
  if (!caller.rights.isAdministrator) await images.checkUse(ref, { isOwn, auth, signal });
  const { digest, mediaType, size, platforms } = await images.inspect(ref, auth, signal);
  return json({ Descriptor: { mediaType, digest, size }, Platforms: platforms });
}

async function login(request: ApiRequest, { registries }: DistributionRouteModules): Promise<Reply> {
  const auth: RegistryAuth = parseAuthObject(await request.json<Record<string, unknown>>());
  if (auth.username === undefined && auth.identitytoken === undefined) {
    throw new ShoalError('UNAUTHENTICATED', 'unauthorized: incorrect username or password');
  }
  await registries.login(auth, request.signal);
  return json({ IdentityToken: '', Status: 'Login Succeeded' });
}
