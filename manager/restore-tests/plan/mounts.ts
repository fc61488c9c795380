import { normalPath } from '#proto/types/access/exceptions.ts';
import type { Service } from '#proto/types/objects.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { Setting } from '#proto/types/settings/setting.ts';
import { VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import type { LabelMap, Mount } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { UNPROTECTED_VOLUME } from '../../deployments/control/preview.ts';
import { withServiceValues } from '../../orchestrator/one-offs/spec.ts';
import { copyOfService, copyOfVolume } from './names.ts';
import type { Test } from './services.ts';
import { servicesToStart, volumesOfSlot } from './services.ts';

/* Gives the temporary stack mounts through which it can neither change nor reach anything else. */

/** A socket accepts connections also through a read-only mount. */
const MAY_HAVE_SOCKETS =
  /^\/(var|var\/lib)?$|^\/(dev|proc|run|sys|tmp|var\/run|var\/lib\/shoal)(\/|$)|\.sock(et)?$/;

const { follows, allowsOverlap, restoreCommand, commandService, folder, filesImage, dataImage, folderOwner } =
  VOLUME_SETTINGS;

export function copyOfMounts(test: Test, service: Service): Mount[] {
  return (service.spec.task.container.mounts ?? [])
    .filter((mount) => !isLeftOut(test, mount))
    .map((mount) => (mount.type === 'volume' ? copyOfVolumeMount(test, service, mount) : mount));
}

/** Only read-only bind mounts stay. A path to which any service writes has live data, and may have its socket. */
export function isLeftOut({ view }: Test, { type, source = '', readOnly, bind }: Mount): boolean {
  if (type !== 'bind') return !['volume', 'tmpfs', 'image'].includes(type);
  const path = normalPath(source);
  if (!path || !readOnly || bind?.readOnlyNonRecursive || MAY_HAVE_SOCKETS.test(path)) return true;
  return [...view.services.all()]
    .flatMap(({ spec }) => spec.task.container.mounts ?? [])
    .flatMap((other) => (other.type === 'bind' && !other.readOnly && normalPath(other.source ?? '')) || [])
    .some((written) => `${written}/`.startsWith(`${path}/`) || path.startsWith(`${written}/`));
}

/** Returns the name of the restored volume that a mount gives to the first slot. */
export function restoredVolumeOf({ run }: Test, service: Service, mount: Mount): string | undefined {
  const task = { container: { image: '', mounts: [mount] } };
  const [name] = volumesOfSlot({ ...service, spec: { ...service.spec, task } }, 1);
  return run.volumes.find((each) => each === name);
}

/** Every volume becomes a plain one of the temporary stack. Without a backup it is empty, and so has no subpath. */
function copyOfVolumeMount(test: Test, service: Service, mount: Mount): Mount {
  const { source, volume = {}, ...rest } = mount;
  if (!source) return rest;
  const { noCopy, subpath } = volume;
  const restored = restoredVolumeOf(test, service, mount);
  const own = {
    ...pickLabels(volume.labels, [follows, allowsOverlap, folder, filesImage, folderOwner]),
    // The project's first data would hide an empty backup.
    ...(restored ? loadLabelsOf(test, mount, restored) : pickLabels(volume.labels, [dataImage])),
  };
  const filled = Object.entries(own).map(([label, text]) => [label, withServiceValues(text, service)]);
  const hasFiles = restored !== undefined || folder.label in own;
  return {
    ...rest,
    source: copyOfVolume(test, withServiceValues(source, service)),
    volume: {
      ...(noCopy && { noCopy }),
      ...(subpath && hasFiles && { subpath }),
      labels: { ...Object.fromEntries(filled), ...temporaryLabelsOf(test) },
    },
  };
}

/** The command of an external volume is only in its row, where templates are expanded already. */
function loadLabelsOf(test: Test, { source, volume }: Mount, name: string): LabelMap {
  const { restoreCommand: command, commandService: service } = volumeSettingsOf(test.view.volumes.get(name));
  const isDeclared = servicesToStart(test)
    .flatMap(({ spec }) => spec.task.container.mounts ?? [])
    .some((each) => each.source === source && volumeSettingsOf(each.volume).restoreCommand);
  return {
    ...(command && !isDeclared && { [restoreCommand.label]: command.replaceAll('{{', '{{"{{"}}') }),
    ...pickLabels(volume?.labels, [restoreCommand, VOLUME_SETTINGS.backupCommand]),
    ...(command && service && { [commandService.label]: copyOfService(test, service) }),
  };
}

export function temporaryLabelsOf({ run }: Test): LabelMap {
  return { ...UNPROTECTED_VOLUME, [STACK_LABEL]: run.copy };
}

export function pickLabels(labels: LabelMap | undefined, settings: readonly Setting[]): LabelMap {
  const isPicked = ([name]: [string, string]): boolean => settings.some(({ label }) => label === name);
  return Object.fromEntries(Object.entries(labels ?? {}).filter(isPicked));
}
