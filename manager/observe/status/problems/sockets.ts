import { projectOf } from '#proto/types/access/owners.ts';
import { includesRights } from '#proto/types/access/rights.ts';
import { socketRightsOf } from '#proto/types/access/task-socket.ts';
import type { Service } from '#proto/types/objects.ts';
import type { Problem } from '#proto/types/problem.ts';
import { limitedByMaker } from '../../../access/login/maker-rights.ts';
import { stackOf } from '../../../orchestrator/stacks.ts';
import { makerOfSocket } from '../../../projects/makers.ts';
import { type StoreView, wholeOf } from '../../../store/view.ts';

/** Returns the problem of a service whose socket has lost rights with its maker. */
export function socketProblemOf(seen: StoreView, { id, spec: { name } }: Service): Problem | undefined {
  // The maker is found by the whole spec, of which a viewer sees only a part.
  const view = wholeOf(seen);
  const service = view.services.get(id);
  if (service === undefined) return undefined;
  const project = projectOf(view, 'service', service);
  const granted = socketRightsOf(service.spec, project);
  if (granted === undefined) return undefined;
  const maker = makerOfSocket(view, service.spec);
  const left = limitedByMaker(view, granted, maker);
  if (left !== undefined && includesRights(left, granted)) return undefined;
  const hasEnded = !left?.grants.length;
  const stack = stackOf(service);
  return {
    key: `socket-limited/${id}`,
    kind: 'socket-limited',
    level: hasEnded ? 'error' : 'warning',
    subject: { type: 'service', name, project, ...(stack !== undefined && { stack }) },
    summary: `service ${name} has lost ${hasEnded ? 'all' : 'some'} rights of its socket`,
    cause: `its maker ${maker.name} no longer has ${left ? 'the role that the label shoal.api names' : 'access'}`,
    next: `shoal user hand-over ${maker.name} USER`,
  };
}
