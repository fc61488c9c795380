import { implement } from '#proto/api/routes.ts';
import type { Route } from '#proto/http/router.ts';
import { boolQuery, json } from '#proto/http/types.ts';
import type { Handlers } from '../api/handlers.ts';
import type { ManagerApiModules } from '../api/manager.ts';
import type { Lifecycle } from './control.ts';

type LifecycleManager = ManagerApiModules & { readonly control: { readonly lifecycle: Lifecycle } };

export function lifecycleRoutes({ writes }: Handlers<LifecycleManager>): Route[] {
  return (['stop', 'start', 'restart'] as const).map((verb) =>
    implement(
      `POST /shoal/services/{id}/${verb}`,
      writes(async ({ control }, { ref, query, signal }) => {
        const request = {
          isForced: boolQuery(query, 'force'),
          isDryRun: boolQuery(query, 'dry-run'),
          plannedOn: query.get('planned-on') ?? undefined,
          signal,
        };
        return json(await control.lifecycle.change(verb, ref, request));
      }),
    ),
  );
}
