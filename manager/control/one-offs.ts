import { ShoalError } from '#proto/base/errors.ts';
import { acceptanceOf } from '#proto/types/acceptance.ts';
import { acceptsByLabel } from '#proto/types/dangers.ts';
import type { Service } from '#proto/types/objects.ts';
import { withPinnedImage } from '#proto/types/specs.ts';
import { shortName } from '#proto/types/stacks.ts';
import type { DeclaredImage } from '../orchestrator/one-offs/data-access.ts';
import { type OneOff, type OneOffCommand, oneOffOf } from '../orchestrator/one-offs/spec.ts';
import { stackOf } from '../orchestrator/stacks.ts';
import type { Store } from '../store/view.ts';
import { inTime, type PinModules, RESOLVE_MS_MAX } from './image-pin.ts';

type OneOffModules = PinModules & { readonly store: Pick<Store, 'view'> };

export interface OneOffRequest extends OneOffCommand {
  readonly accepted?: readonly string[];
}

/** Returns the job of `shoal run`. Throws CONFLICT if it would be a second writer that neither the request nor a label accepts. */
export async function checkedOneOff(
  modules: OneOffModules,
  service: Service,
  { accepted = [], ...command }: OneOffRequest,
  suffix: string,
): Promise<OneOff> {
  const { spec } = service;
  const names = [shortName(stackOf(service) ?? '', spec.name), spec.name];
  const acceptances = names.map((name) => acceptanceOf('second-writer', name));
  const isAccepted =
    acceptsByLabel(spec, 'second-writer') || acceptances.some((each) => accepted.includes(each));
  const image = isAccepted ? undefined : await declaredImageOf(modules, service);
  const oneOff = oneOffOf(modules.store.view(), service, command, suffix, { image, isAccepted });
  if (oneOff.secondWriterOf.length === 0) return oneOff;
  throw new ShoalError(
    'CONFLICT',
    `DANGER (${acceptances[0]}): the command would start a second ${spec.name} on ${oneOff.secondWriterOf.join(', ')}, to which a task writes. Two database servers corrupt their files. Give another command, or run "shoal stop ${spec.name}" first. If you mean it, repeat the command with --accept ${acceptances[0]}`,
  );
}

/** A command must not depend on a registry, so without the image only the service's spec tells its command. */
async function declaredImageOf(
  { images, clock }: PinModules,
  { spec }: Service,
): Promise<DeclaredImage | undefined> {
  const { image, registryAuth, mounts = [] } = withPinnedImage(spec.task).container;
  if (mounts.every(({ readOnly }) => readOnly)) return undefined;
  const read = async (signal: AbortSignal): Promise<DeclaredImage | undefined> =>
    await images.declaredBy?.(image, registryAuth, signal);
  return await inTime(read, RESOLVE_MS_MAX, { clock, signal: new AbortController().signal }).catch(
    () => undefined,
  );
}
