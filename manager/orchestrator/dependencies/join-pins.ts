import { projectOf } from '#proto/types/access/owners.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import type { Pin } from '#scheduler/place.ts';
import type { StoreView } from '../../store/view.ts';
import { SERVICE } from '../policy/service.ts';
import { nodeNameOf } from '../slots.ts';
import { hostFolderPinOf } from '../volumes/host-folders.ts';
import { settingsOfTask, wantedHostOf } from './joins.ts';
import { partnersOf, partnerVolumeOf } from './partners.ts';

/* Decides on which node a task must run that joins another or is joined, or why it must wait. */

type Verdict = Pin | string | undefined;

/** Returns the node for a pending task, or why it must wait. `ofVolumes` is what its own volumes demand. */
export function withJoins(view: StoreView, task: Task, ofVolumes: Verdict): Verdict {
  if (typeof ofVolumes === 'string') return ofVolumes;
  const { joins } = settingsOfTask(view, task);
  if (joins !== undefined) return pinAtHost(view, task, joins.service, ofVolumes);
  return ofVolumes?.required
    ? ofVolumes
    : (pinAtPartnersFolder(view, task) ?? pinAtPartnersData(view, task) ?? ofVolumes);
}

function pinAtHost(view: StoreView, task: Task, name: string, ofVolumes: Pin | undefined): Verdict {
  const host = wantedHostOf(view, task);
  if (host?.nodeId === undefined) return `waits for a task of service ${name}, whose namespaces it shares`;
  if (!mayJoin(view, task, host))
    return `service ${name} is of another project, or has rights that the project lacks, so its namespaces cannot be shared`;
  const reason = `it shares the namespaces of service ${name} on ${nodeNameOf(view.nodes, host.nodeId)}`;
  if (ofVolumes?.required && ofVolumes.nodeId !== host.nodeId)
    return `${reason}, but ${ofVolumes.required.reason}`;
  return {
    ...ofVolumes,
    nodeId: host.nodeId,
    required: { reason, remedy: `give ${name} a placement that suits both services` },
    ignoresAvailability: true,
  };
}

function pinAtPartnersFolder(view: StoreView, task: Task): Verdict {
  return partnersOf(view, task)
    .map((partner) => hostFolderPinOf(view, partner))
    .find((pin) => pin !== undefined);
}

function pinAtPartnersData(view: StoreView, task: Task): Pin | undefined {
  const volume = partnerVolumeOf(view, task);
  if (volume === undefined) return undefined;
  const nodeId = volume.data?.nodeId as NodeId;
  const reason = `a service that shares its namespaces needs volume ${volume.id} on ${nodeNameOf(view.nodes, nodeId)}`;
  return {
    nodeId,
    required: { reason, remedy: `"shoal volume move ${volume.id} NODE"` },
    ignoresAvailability: true,
  };
}

/** Has no right, so that a host with any socket for the API is refused. */
const NOBODY = { name: '', credential: '', address: '', rights: { isAdministrator: false, grants: [] } };

/**
 * Whether a task may enter its host's namespaces. That of a member may only if the project could run the host itself. This is
 * checked for each task, because an administrator can give the host more rights, such as the node's network, at any time.
 */
function mayJoin(view: StoreView, task: Task, host: Task): boolean {
  const [own, other] = [task, host].map(({ serviceId }) => view.services.get(serviceId)) as (
    | Service
    | undefined
  )[];
  if (own?.isConfined !== true) return true;
  const revision = view.revision(host.serviceId, host.specVersion);
  const project = projectOf(view, 'service', own);
  if (other === undefined || revision === undefined || projectOf(view, 'service', other) !== project)
    return false;
  const spec = { ...other.spec, task: revision.task, labels: revision.serviceLabels ?? {} };
  if (SERVICE.check(spec, '', { view, project, caller: NOBODY }).length > 0) return false;
  const next = host.joinedTaskId && view.tasks.get(host.joinedTaskId);
  return host.joinedTaskId === undefined || (next !== undefined && mayJoin(view, task, next));
}
