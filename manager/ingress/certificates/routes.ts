import { domainToASCII } from 'node:url';
import { implement } from '#proto/api/routes.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Route } from '#proto/http/router.ts';
import { emptyReply, json } from '#proto/http/types.ts';
import type { Handlers } from '../../api/handlers.ts';
import type { ManagerApiModules } from '../../api/manager.ts';
import { certificateStatuses } from '../../control/certificates/status.ts';
import type { Certificates } from './control.ts';
import { certificateView } from './view.ts';

type CertificateManager = ManagerApiModules & { readonly control: { readonly certificates: Certificates } };

/** Returns the routes for the certificates of HTTP routes. No reply contains a key. */
export function certificateRoutes(
  { reads, writes }: Handlers<CertificateManager>,
  clock: Pick<Clock, 'wallMs'>,
): Route[] {
  return [
    implement(
      'GET /shoal/certificates',
      reads((view) =>
        json(
          certificateStatuses(view, clock.wallMs()).map(([host, status]) => certificateView(host, status)),
        ),
      ),
    ),
    implement(
      'GET /shoal/certificates/root',
      writes(async ({ control }) => json({ Certificate: await control.certificates.root() })),
    ),
    implement(
      'POST /shoal/certificates/{name}/renew',
      writes(async ({ control }, { ref }) => {
        await control.certificates.renew(domainToASCII(ref).replace(/\.$/, '') || ref);
        return emptyReply();
      }),
    ),
  ];
}
