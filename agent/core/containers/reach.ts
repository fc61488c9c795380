import { invalid } from '#proto/base/errors.ts';
import { DEFAULT_PROJECT } from '#proto/types/access/rights.ts';
import { isRuleLabel } from '#proto/types/network-rules.ts';
import { DEFAULT_BRIDGE, type Reach } from '#proto/types/reach.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import type { SandboxRequest } from '../networks/node-network.ts';
import type { ContainerSpec } from './record.ts';

/** Returns what a container may connect to. A task's own labels grant nothing: the managers decide by those of its service. */
export function reachRequestOf(spec: ContainerSpec): Pick<SandboxRequest, 'reach' | 'buildProject'> {
  const { id, reach, extras, config, buildStep, helper } = spec;
  if (buildStep !== undefined)
    return {
      reach: reachOfInstruction(id, buildStep.project),
      buildProject: buildStep.project ?? DEFAULT_PROJECT,
    };
  if (extras ?? helper) return reach === undefined ? {} : { reach };
  return settingsOf({ labels: config.Labels ?? undefined }).reachesMetadata
    ? { reach: { hasMetadata: true } }
    : {};
}

/** Throws INVALID_ARGUMENT for network rules, which only services have. */
export function refuseRuleLabels(labels: LabelMap): void {
  const label = Object.keys(labels).find(isRuleLabel);
  if (label !== undefined)
    throw invalid(
      `label ${label} applies only to services: use "shoal deploy" or "docker service create", or remove the label`,
    );
}

/** A member's instruction may run the code of any branch, so it is kept even from the services of its own project. */
function reachOfInstruction(id: string, project: string | undefined): Reach {
  return { nodePorts: [], ...(project && { zone: `${project}/${id}`, apartOn: [DEFAULT_BRIDGE] }) };
}
