import { ShoalError } from '#proto/base/errors.ts';
import { type Route, route } from '#proto/http/router.ts';
import type { ApiRequest } from '#proto/http/types.ts';

/*
 * Routes of features that this engine lacks. A client gets the reason instead of `page not found`.
 */

/**
 * Refuses checkpoints, managed plugins, changes of cluster volumes and searches. Must precede the routes of containers and images.
 */
export function missingFeatureRoutes(): Route[] {
  const checkpoints = notImplemented('checkpoints of containers');
  const plugins = notImplemented('plugins');
  return [
    route('GET /containers/{id}/checkpoints', 'view', checkpoints),
    route('POST /containers/{id}/checkpoints', 'engine', checkpoints),
    route('DELETE /containers/{id}/checkpoints/{checkpoint}', 'engine', checkpoints),
    route('GET /plugins/privileges', 'view', plugins),
    route('POST /plugins/pull', 'engine', plugins),
    route('POST /plugins/create', 'engine', plugins),
    route('PUT /volumes/{name}', 'engine', notImplemented('cluster volumes')),
    route('GET /images/search', 'view', refuseSearch),
    route('GET /plugins/{name*}', 'view', refusePlugin),
    route('POST /plugins/{name*}', 'engine', refusePlugin),
    route('DELETE /plugins/{name*}', 'engine', refusePlugin),
  ];
}

function notImplemented(feature: string): () => never {
  return () => {
    throw new ShoalError('NOT_IMPLEMENTED', `${feature} are not implemented`);
  };
}

function refuseSearch(): never {
  throw new ShoalError(
    'NOT_IMPLEMENTED',
    'searching registries is not supported: search on the registry’s own page',
  );
}

/** Throws NOT_FOUND, because no plugin is ever installed. `ref` may end in an operation, such as `/json`. */
function refusePlugin({ ref }: ApiRequest): never {
  const name = ref.replace(/\/(json|enable|disable|upgrade|push|set)$/, '');
  throw new ShoalError('NOT_FOUND', `plugin "${name}" not found`);
}
