import { domainToASCII } from 'node:url';
import type { Clock } from '#proto/base/clock.ts';
import { type Route, route } from '#proto/http/router.ts';
import { emptyReply, json } from '#proto/http/types.ts';
import { certificateStatuses } from '../../certificates/status.ts';
import type { Handlers } from '../handlers.ts';
import { certificateView } from './view.ts';

/** The reply of GET /shoal/certificates/root. */
export interface RootView {
  /** PEM. */
  readonly Certificate: string;
}

/** Returns the routes for the certificates of HTTP routes. No reply contains a key. */
export function certificateRoutes({ reads, writes }: Handlers, clock: Pick<Clock, 'wallMs'>): Route[] {
  return [
    route(
      'GET /shoal/certificates',
      'view',
      reads((view) =>
        json(
          certificateStatuses(view, clock.wallMs()).map(([host, status]) => certificateView(host, status)),
        ),
      ),
      'Lists the hosts of routes with the state of their certificates.',
    ),
    route(
      'GET /shoal/certificates/root',
      'view',
      writes(async ({ control }) =>
        json({ Certificate: await control.certificates.root() } satisfies RootView),
      ),
      'Returns the root certificate of the cluster authority, in PEM.',
    ),
    route(
      'POST /shoal/certificates/{name}/renew',
      'deploy',
      writes(async ({ control }, { ref }) => {
        await control.certificates.renew(domainToASCII(ref).replace(/\.$/, '') || ref);
        return emptyReply();
      }),
      'Has the leader get a new certificate for a host now, or try again after a failure.',
    ),
  ];
}
