import type { Service } from '#proto/types/objects.ts';
import type { Problem, ProblemSubject } from '#proto/types/problem.ts';
import { type CertificateStatus, certificateStatuses } from '../../../control/certificates/status.ts';
import { wantedBy } from '../../../orchestrator/certificates/wanted.ts';
import type { StoreView } from '../../../store/view.ts';
import { type ProblemContext, serviceSubject, timeText } from './context.ts';

/** Returns a problem for each host whose certificate is missing, has expired or is not renewed. */
export function certificateProblems({ view, nowMs }: ProblemContext): Problem[] {
  const faulty = certificateStatuses(view, nowMs).filter(
    ([, { state, message, wildcard }]) => wildcard === undefined && (state === 'expired' || message),
  );
  if (faulty.length === 0) return [];
  const services = new Map(
    [...view.services.withRoutes.all()].flatMap((service) =>
      wantedBy(view, service.spec).map(([host]) => [host, service] as const),
    ),
  );
  return faulty.map(([host, status]) => ({
    ...{ key: `certificate/${host}`, kind: 'certificate' },
    level: status.state === 'expired' ? 'error' : 'warning',
    subject: hostSubject(view, host, services.get(host)),
    summary: `host ${host}: ${stateText(status)}`,
    cause: status.message ?? 'it has not been renewed yet',
    next: 'shoal certificate ls',
  }));
}

/** A host of the port for users may have no route. */
function hostSubject(view: StoreView, name: string, service: Service | undefined): ProblemSubject {
  return { ...(service && serviceSubject(view, service)), type: 'host', name };
}

function stateText({ state, notAfterMs = 0 }: CertificateStatus): string {
  if (state === 'expired') return `its certificate expired at ${timeText(notAfterMs)}`;
  return state === 'valid'
    ? `its certificate needs attention, and ends at ${timeText(notAfterMs)}`
    : 'it gets no certificate';
}
