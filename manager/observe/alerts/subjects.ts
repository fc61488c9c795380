import { wantedBy } from '../../orchestrator/certificates/wanted.ts';
import { stackOf } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';

/** Whether an alert has this name as its subject or stack, or something has it that can get an alert. */
export function isSubjectName(view: StoreView, name: string): boolean {
  return [
    'cluster',
    ...[...view.nodes.all()].map(({ id, description }) => description?.hostname || id),
    ...[...view.services.all()].flatMap((service) => [service.spec.name, stackOf(service)]),
    ...[...view.services.withRoutes.all()].flatMap(({ spec }) => wantedBy(view, spec).map(([host]) => host)),
    ...[...view.volumes.all()].map(({ id }) => id),
    ...[...view.alertReceivers.all()].map(({ id }) => id),
    ...[...view.alerts.all()].flatMap(({ subject }) => [subject.name, subject.stack]),
  ].includes(name);
}
