import type { Service } from '#proto/types/objects.ts';
import { hasVolume, volumeMountsOf } from '../../control/preparation/mounts.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import { ownerOf, type StackRequest } from './request.ts';
import type { StackDraft } from './stack-draft.ts';

/**
 * Finds external volumes that do not exist, and volumes of other stacks that are not declared as external. A volume that the
 * stack mounts already passes.
 */
export function checkVolumes(draft: StackDraft, request: StackRequest, staying: readonly Service[]): void {
  const { view, stack, findings } = draft;
  const mounted = new Set(
    servicesOfStack(view, stack).flatMap(({ spec }) => volumeMountsOf(spec).map(({ source }) => source)),
  );
  const owners = ownersOf(staying);
  for (const spec of request.services)
    for (const { source } of volumeMountsOf(spec).filter((mount) => !mounted.has(mount.source))) {
      const isExternal = request.externalVolumes.includes(source);
      const problem = isExternal ? whyMissing(draft, source, owners) : whyForeign(draft, source, owners);
      if (problem !== undefined) findings.add({ service: spec.name, key: 'volumes' }, problem);
    }
}

/** By the name of each mounted volume: the stack that owns it, or undefined if all services mount it as an external one. */
type Owners = ReadonlyMap<string, string | undefined>;

function ownersOf(services: readonly Service[]): Owners {
  const owners = new Map<string, string | undefined>();
  for (const { source, volume = {} } of services.flatMap(({ spec }) => volumeMountsOf(spec)))
    owners.set(source, owners.get(source) ?? ownerOf(volume));
  return owners;
}

function whyMissing({ view }: StackDraft, name: string, owners: Owners): string | undefined {
  if (hasVolume(view, name) || owners.has(name)) return undefined;
  return `no node has the external volume ${name}: create it with "docker volume create ${name}", or declare it without "external"`;
}

/** The data of a removed stack is still its own: the names of two stacks' volumes can be equal by chance. */
function whyForeign({ view, stack }: StackDraft, name: string, owners: Owners): string | undefined {
  const former = hasVolume(view, name) ? ownerOf(view.volumes.get(name) ?? {}) : undefined;
  const owner = owners.get(name) ?? former;
  if (owner === undefined || owner === stack) return undefined;
  return `volume ${name} belongs to stack ${owner}: to share it, declare it with "external: true"; or choose another name`;
}
