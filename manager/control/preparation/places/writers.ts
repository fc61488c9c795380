import { settingsOf, volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { shortName } from '#proto/types/stacks.ts';
import { hostFoldersIn, isWithin, normalPath } from '#proto/types/volumes/host-folders.ts';
import { nodeNameOf } from '../../../orchestrator/slots.ts';
import { FREEING_LABEL } from '../../../orchestrator/volumes/host-folders.ts';
import type { StoreView } from '../../../store/view.ts';
import { newDataOf, volumeMountsOf } from '../mounts.ts';
import type { SpecsDraft } from '../request.ts';
import type { PlainContainer, Survey } from './survey.ts';

/* Refuses specs whose tasks would write beside a plain container, or start from a copy of files that still change. */

const COMPOSE = 'com.docker.compose';

/** The data that a service writes to, and the stack has not written to so far. */
export interface NewData {
  readonly service: string;
  readonly volumes: readonly string[];
  readonly paths: readonly string[];
  /** The folders of the project that fill these volumes, such as `./db`. */
  readonly folders: readonly string[];
}

/** Leaves out what the stack writes to already: refusing would not end a second writer, and only block repairs. */
export function newWritersOf(view: StoreView, stack: string, specs: readonly ServiceSpec[]): NewData[] {
  return specs
    .map((spec): NewData => {
      const mounts = newDataOf(view, stack, spec);
      const volumes = volumeMountsOf({ ...spec, task: { container: { ...spec.task.container, mounts } } });
      return {
        service: spec.name,
        volumes: volumes.flatMap(({ source, volume }) =>
          volumeSettingsOf(volume).allowsOverlap ? [] : source,
        ),
        paths: settingsOf(spec).followsHostFolders ? hostFoldersIn(mounts).map(({ path }) => path) : [],
        folders: volumes.flatMap(({ volume }) => volumeSettingsOf(volume).folder || []),
      };
    })
    .filter(({ volumes, paths }) => volumes.length + paths.length > 0);
}

export function checkPlainWriters(
  draft: SpecsDraft,
  specs: readonly ServiceSpec[],
  survey: Survey,
  directory: string | undefined,
): void {
  const { view, stack, findings } = draft;
  const containers = survey.nodes.flatMap(({ nodeId, containers }) =>
    containers.map((each) => ({ ...each, nodeId })),
  );
  for (const data of newWritersOf(view, stack, specs))
    for (const container of containers) {
      const conflict = conflictOf(view, data, container) ?? copyConflictOf(stack, directory, data, container);
      if (conflict === undefined) continue;
      const node = nodeNameOf(view.nodes, container.nodeId);
      const who = survey.isConfined ? 'a container outside services' : `container ${container.name}`;
      const stop = survey.isConfined ? 'ask an administrator to stop it' : stopText(container, node);
      findings.add(
        { service: data.service, key: 'volumes' },
        `${who} on ${node} writes to ${conflict.what}: ${stop}, and deploy again${conflict.more}`,
      );
      break;
    }
}

interface Conflict {
  readonly what: string;
  readonly more: string;
}

function conflictOf(view: StoreView, data: NewData, container: PlainContainer): Conflict | undefined {
  const isOverlapping = (name: string): boolean => volumeSettingsOf(view.volumes.get(name)).allowsOverlap;
  const volume = data.volumes.find((name) => container.volumes.includes(name) && !isOverlapping(name));
  const kept = '; the service then continues with that data. If both may write, give';
  if (volume !== undefined)
    return { what: `volume ${volume}`, more: `${kept} the volume the label shoal.volume.overlap=true` };
  const path = data.paths.find((own) => container.paths.some((other) => isWithin(other, own)));
  if (path === undefined) return undefined;
  return { what: `bind mount ${path}`, more: `${kept} the service ${FREEING_LABEL} in deploy.labels` };
}

/** Finds a container that writes to the client's own folder, or to another checkout of the project. */
function copyConflictOf(
  stack: string,
  directory: string | undefined,
  data: NewData,
  container: PlainContainer,
): Conflict | undefined {
  const copied =
    directory === undefined ? [] : data.folders.map((each) => normalPath(`${directory}/${each}`));
  const folder =
    copied.find((own) => container.paths.some((other) => isWithin(other, own))) ??
    (data.volumes.length > 0 ? relativeFolderOf(stack, data.service, container) : undefined);
  return folder === undefined
    ? undefined
    : { what: `the project's directory ${folder}`, more: ', so that its files are copied at rest' };
}

/** Returns a folder of the project to which the same service writes under Compose. */
function relativeFolderOf(
  stack: string,
  service: string,
  { labels, paths }: PlainContainer,
): string | undefined {
  const folder = labels[`${COMPOSE}.project.working_dir`];
  const isSame =
    labels[`${COMPOSE}.project`] === stack && labels[`${COMPOSE}.service`] === shortName(stack, service);
  return isSame && folder ? paths.find((path) => isWithin(path, normalPath(folder))) : undefined;
}

/** Operators paste the command into a shell, so only a valid name of a project is part of it. */
function stopText({ name, labels }: PlainContainer, node: string): string {
  const project = labels[`${COMPOSE}.project`] ?? '';
  return /^[a-z0-9][a-z0-9_-]*$/.test(project)
    ? `run "docker compose -p ${project} down" on ${node}, without -v`
    : `run "docker stop ${name}" on ${node}`;
}
