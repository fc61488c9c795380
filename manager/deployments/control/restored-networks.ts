import { Findings } from '#proto/text/deployment-problems.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { CreationContext } from '../../control/networks.ts';
import type { Draft } from '../../store/view.ts';
import { prepareNetworks } from './networks.ts';
import type { PreparedStack } from './prepare.ts';
import type { StackDraft } from './stack-draft.ts';

/**
 * Returns an earlier deployment with its networks as they are now: those that were removed since are created again, and so
 * have other ids. Applies these changes to `view`, too.
 */
export function withNetworksRestored(
  view: Draft,
  { stack, spec }: Pick<PreparedStack, 'stack' | 'spec'>,
  context: CreationContext,
): PreparedStack {
  const draft: StackDraft = { ...context, stack, view, changes: [], findings: new Findings(stack) };
  const newIds = new Map<string, NetworkId | undefined>();
  for (const [index, id] of spec.networks.entries()) {
    const [network, networkSpec] = [view.networks.get(id), spec.networkSpecs?.[index]];
    if (networkSpec && (network === undefined || network.pendingDelete))
      newIds.set(id, prepareNetworks(draft, [networkSpec])[0]);
  }
  const withNewIds = (service: ServiceSpec): ServiceSpec => {
    const networks = service.task.networks?.map((each) => ({
      ...each,
      target: newIds.get(each.target) ?? each.target,
    }));
    return networks === undefined ? service : { ...service, task: { ...service.task, networks } };
  };
  return {
    stack,
    spec: {
      ...spec,
      services: spec.services.map(withNewIds),
      networks: spec.networks.map((id) => newIds.get(id) ?? id),
    },
    changes: draft.changes,
    problems: draft.findings.problems,
  };
}
