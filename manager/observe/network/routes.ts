import { implement } from '#proto/api/routes.ts';
import type { Route } from '#proto/http/router.ts';
import { json } from '#proto/http/types.ts';
import type { Handlers } from '../../api/handlers.ts';
import type { ClusterApiModules } from '../../api/manager.ts';
import { findService } from '../../control/lookup.ts';
import { wholeOf } from '../../store/view.ts';
import { momentOf } from '../history/routes.ts';
import { askNode } from './ask-nodes.ts';
import { checkConnection } from './check.ts';
import { refusalsView } from './refused.ts';

/** Returns the routes that explain the network rules of services. */
export function networkRuleRoutes({ reads }: Handlers, { clock }: Pick<ClusterApiModules, 'clock'>): Route[] {
  return [
    implement(
      'GET /shoal/network/refused',
      reads(async (view, { query, signal }, { dialer }) => {
        const ref = query.get('service');
        const service = ref ? findService(view, ref).spec.name : undefined;
        const sinceMs = momentOf(query.get('since'), clock.wallMs()) ?? 0;
        const nodes = [...wholeOf(view).nodes.all()];
        const answers = await Promise.all(nodes.map((node) => askNode(node, signal, { dialer, clock })));
        return json(refusalsView(view, answers, { service, sinceMs }));
      }),
    ),
    implement(
      'GET /shoal/network/check',
      reads((view, { query }) =>
        json(checkConnection(view, query.get('client') ?? '', query.get('server') ?? '')),
      ),
    ),
  ];
}
