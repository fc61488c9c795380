import { implement } from '#proto/api/routes.ts';
import type { Route } from '#proto/http/router.ts';
import { boolQuery, json, streamReply } from '#proto/http/types.ts';
import type { Handlers } from '../../api/handlers.ts';
import type { DeploymentManager } from './manager.ts';

/** Returns the routes from which `shoal deploy --images-from` reads the images of a stack. */
export function releaseRoutes({ reads }: Handlers<DeploymentManager>): Route[] {
  return [
    implement(
      'GET /shoal/stacks/{name}/release',
      reads(async (view, { ref: stack, query, caller, signal }, { control }) =>
        json(await control.releases.release({ view, stack, caller, signal }, boolQuery(query, 'stored'))),
      ),
    ),
    implement(
      'GET /shoal/stacks/{name}/export',
      reads(async (view, { ref: stack, query, caller, signal }, { control }) =>
        json(await control.releases.blobsOf(query.get('image') ?? '', { view, stack, caller, signal })),
      ),
    ),
    implement(
      'POST /shoal/stacks/{name}/export',
      reads(async (view, { ref: stack, query, caller, signal }, { control }) => {
        const [image, blob] = [query.get('image') ?? '', query.get('blob') ?? ''];
        const content = await control.releases.open(image, blob, { view, stack, caller, signal });
        return streamReply('application/octet-stream', content);
      }),
    ),
  ];
}
