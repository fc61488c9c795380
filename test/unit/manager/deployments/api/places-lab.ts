import type { NodeSurvey } from '#manager/control/preparation/places/survey.ts';
import { decodeStackRequest } from '#manager/deployments/api/request.ts';
import type { PreparedStack } from '#manager/deployments/control/prepare.ts';
import type { DeploymentRequest, NamedJson } from '#proto/api/stacks.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { tiedNodeOf } from '#proto/types/volumes/host-folders.ts';
import { node, SELF } from '../../api/lab.ts';
import { StackLab, service, volume } from './stack-lab.ts';

export const UPLOADS = volume('shop_uploads', 'shop');
export const THREE = { Mode: { Replicated: { Replicas: 3 } } };

export async function openLab(): Promise<StackLab> {
  const lab = await StackLab.open();
  lab.store.write([node('w1'), node('w2')]);
  return lab;
}

export function bind(Source: string, ReadOnly = false): object {
  return { Type: 'bind', Source, Target: '/data', ReadOnly };
}

export function user(
  name: string,
  mount: object,
  { on, ...more }: { on?: string; [field: string]: unknown } = {},
): NamedJson {
  const task = on ? { Placement: { Constraints: [`node.hostname==${on}`] } } : {};
  return service(name, { container: { Mounts: [mount] }, task, ...more });
}

/** Returns `NODE TASK` for each running task. */
export function running({ view }: StackLab): string[] {
  const tasks = [...view.tasks.all()].filter(({ status }) => status.state === TaskState.Running);
  return tasks.map(({ nodeId, id }) => `${nodeId} ${id}`).sort();
}

export function nodesOf(lab: StackLab): string[] {
  return running(lab).map((task) => task.split(' ')[0] ?? '');
}

/** Prepares a deployment as if nodes had given these answers. */
export function surveyed(
  lab: StackLab,
  request: DeploymentRequest,
  answers: Record<string, Partial<NodeSurvey>>,
): PreparedStack {
  const nodes = [SELF, 'w1', 'w2'].map((id) => ({
    ...{ nodeId: id as NodeId, containers: [], volumes: new Map(), paths: new Map() },
    ...answers[id],
  }));
  const survey = { nodes, isConfined: false };
  return lab.api.manager.control.deployments.prepare({ ...decodeStackRequest('shop', request), survey });
}

export function tiesOf({ spec }: PreparedStack): (string | undefined)[] {
  return spec.services.map(tiedNodeOf);
}
