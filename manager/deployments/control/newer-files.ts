import type { Service } from '#proto/types/objects.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { Mount, ServiceSpec } from '#proto/types/specs.ts';
import { shortName } from '#proto/types/stacks.ts';
import { filesImageAt, filesMountsOf } from '#proto/types/volumes/mounted-images.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import { lastFilesOf } from '../../orchestrator/volumes/project-files.ts';
import type { StackDraft } from './stack-draft.ts';

/** Warns of the directories that keep other files than those of the deployment, because a service that it leaves out got them later. */
export function warnOfNewerFiles(
  { view, stack, findings }: StackDraft,
  specs: readonly ServiceSpec[],
  staying: readonly Service[],
): void {
  const isChanged = (mount: Mount): boolean =>
    specs.some(({ name, task }) => {
      const [present, image] = [view.services.byName(name)?.spec, filesImageAt(task, mount)];
      return image !== undefined && image !== (present && filesImageAt(present.task, mount));
    });
  const services = servicesOfStack(view, stack);
  const texts = specs
    .flatMap(({ task }) => filesMountsOf(task))
    .flatMap((mount) => {
      const { folder, filesImage } = volumeSettingsOf(mount.volume);
      const last = isChanged(mount) ? undefined : lastFilesOf(view, services, mount);
      if (!last || last.image === filesImage || !staying.some(({ id }) => id === last.service.id)) return [];
      const name = shortName(stack, last.service.spec.name);
      return `${folder} keeps the files that were deployed with ${name}, which differ from these: to replace them, deploy ${name} too`;
    });
  for (const text of texts) findings.warn({}, text);
}
