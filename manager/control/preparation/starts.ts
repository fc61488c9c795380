import type { NoticeLevel, StackDanger } from '#proto/api/stacks.ts';
import type { Service } from '#proto/types/objects.ts';
import { serviceOfHook } from '#proto/types/pre-start.ts';
import { followsCompose, volumeSettingsOf } from '#proto/types/settings/read.ts';
import { VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import { isJob, type Mount, type ServiceSpec } from '#proto/types/specs.ts';
import { isDerivedVolume } from '../../orchestrator/volumes/derived.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../store/view.ts';
import { dangerAt } from '../acceptance.ts';
import { lostWrites, whyNotAdopted } from './container-data.ts';
import { postponedOriginNotes, withoutNewOrigins, withRunningOrigins } from './file-origins.ts';
import { imageOf } from './image-volumes.ts';
import {
  allowsOverlap,
  derivedPathsOf,
  lastingPathsOf,
  pathOf,
  scratchMountOption,
  unnamedPathsOf,
  withLastingVolumes,
} from './lasting-volumes.ts';
import { withVolumesOfService } from './pre-start.ts';
import type { SpecsDraft, SpecsRequest } from './request.ts';

/* Decides what the new tasks of a service keep of the old ones' data, and what the plan says about it. */

const FOR_SCRATCH = `For scratch data, mount a tmpfs there, or an anonymous volume with the label ${VOLUME_SETTINGS.follows.label}=false`;

/** A service of a request, with its final spec. */
interface Outcome {
  readonly request: SpecsRequest;
  readonly spec: ServiceSpec;
  readonly running: ServiceSpec | undefined;
  /** The paths whose data should outlive a task. */
  readonly paths: readonly string[];
}

/** Returns the specs with names for their anonymous volumes and those of their images, and the losses of data that this cannot avoid. */
export function prepareStarts(
  { view, findings, stack }: SpecsDraft,
  request: SpecsRequest,
  specs: readonly ServiceSpec[],
): { readonly services: ServiceSpec[]; readonly dangers: StackDanger[] } {
  const dangers: StackDanger[] = [];
  const prepare = (requested: ServiceSpec): ServiceSpec => {
    const service = view.services.byName(requested.name);
    const running = service?.spec;
    const wanted = request.isLiteral ? requested : withRunningOrigins(requested, running);
    const paths = lastingPathsOf(request, wanted, running);
    const kept = service && asRunning(request, wanted, service, paths);
    const outcome = { request, running, paths, spec: kept ?? withLastingVolumes(request, wanted, paths) };
    const tell = (level: NoticeLevel, key: string, messages: readonly string[]): void => {
      for (const text of messages) findings.warn({ service: wanted.name, key }, text, level);
    };
    if (kept) tell('warning', 'volumes', notesOfKept(outcome));
    else for (const [level, messages] of notesOfChanged(outcome)) tell(level, 'volumes', messages);
    tell('note', 'volumes', postponedOriginNotes(requested, outcome.spec));
    for (const loss of service
      ? [...(kept ? [] : lostVolumes(view, service, outcome)), ...lostWrites(view, service, outcome.spec)]
      : [])
      dangers.push(dangerAt(stack, wanted, { kind: 'data-left', key: 'volumes' }, loss));
    return outcome.spec;
  };
  const others = specs.map((spec) => (serviceOfHook(spec.name) ? spec : prepare(spec)));
  const services = others.map((spec) =>
    serviceOfHook(spec.name) ? prepare(withVolumesOfService(spec, others)) : spec,
  );
  return { services, dangers };
}

/** Returns a spec that replaces no task, if the files are those of the running ones. A new task would lose an anonymous volume. */
function asRunning(
  request: SpecsRequest,
  wanted: ServiceSpec,
  service: Service,
  paths: readonly string[],
): ServiceSpec | undefined {
  const derived = derivedPathsOf(service.spec);
  const spec = withLastingVolumes(
    request,
    wanted,
    paths.filter((path) => derived.includes(path)),
  );
  const kept = request.isLiteral ? spec : withRestartOfStep(withoutNewOrigins(spec, service.spec), service);
  return changesTasks(service, kept) ? undefined : kept;
}

/** A step that loses `restart: on-failure` keeps it until its next change. Another policy would run the finished step again. */
function withRestartOfStep(spec: ServiceSpec, { seenAs, spec: running }: Service): ServiceSpec {
  const { restart } = running.task;
  const keeps =
    seenAs === 'step' && !spec.task.restart && restart?.condition === 'on-failure' && followsCompose(spec);
  return keeps ? { ...spec, task: { ...spec.task, restart } } : spec;
}

function notesOfKept({ spec, paths }: Outcome): string[] {
  const derived = derivedPathsOf(spec);
  const unnamed = paths.filter((path) => !derived.includes(path));
  if (unnamed.length === 0 || isJob(spec.mode)) return [];
  return [
    `the data at ${unnamed.join(', ')} ends with the running task, which has no named volume there. The service's next change gives that volume a name, and keeps its data`,
  ];
}

function notesOfChanged(outcome: Outcome): [NoticeLevel, string[]][] {
  const isUnbuilt = outcome.request.unbuilt.includes(outcome.spec.name);
  return [
    ['note', lastingDataNotes(outcome)],
    ['warning', hiddenFilesNotes(outcome)],
    [isUnbuilt ? 'detail' : 'warning', unknownImageNotes(outcome)],
  ];
}

function lastingDataNotes({ spec, paths }: Outcome): string[] {
  if (paths.length === 0) return [];
  if (isJob(spec.mode))
    return [
      `each run of the job starts with a new volume at ${paths.join(', ')}. To keep its data, mount a named volume there`,
    ];
  const where =
    spec.mode.kind === 'global' ? 'a volume on each node' : 'a volume that ties each replica to its node';
  return [
    `the data at ${paths.join(', ')} outlives updates, in ${where}; ${orderText(spec)}. ${FOR_SCRATCH}`,
  ];
}

function orderText(spec: ServiceSpec): string {
  const isExclusive = (mount: Mount): boolean =>
    mount.type === 'volume' &&
    Boolean(mount.source) &&
    !mount.readOnly &&
    !allowsOverlap(mount) &&
    volumeSettingsOf(mount.volume).follows;
  return spec.update?.order === 'start-first' && !spec.task.container.mounts?.some(isExclusive)
    ? 'with start-first, the old and the new task both write to it for a moment'
    : 'so a task stops before its successor starts, and routes hold requests meanwhile';
}

/** A volume inside another mount, as `/app/node_modules` in `.:/app`, is meant to show the image's files. It gets them only once. */
function hiddenFilesNotes({ spec, running }: Outcome): string[] {
  if (running === undefined || imageOf(running) === imageOf(spec)) return [];
  const { mounts = [] } = spec.task.container;
  const isNested = (path: string): boolean => mounts.some((outer) => path.startsWith(`${pathOf(outer)}/`));
  return mounts
    .filter((mount) => isDerivedVolume(spec, mount) && derivedPathsOf(running).includes(mount.target))
    .filter(({ target, volume }) => isNested(target) && !volume?.noCopy)
    .map(
      ({ target }) =>
        `as with Compose, ${target} keeps its files, which hide those of the new image. If each image should fill it, give the volume the label ${VOLUME_SETTINGS.follows.label}=false`,
    );
}

function unknownImageNotes({ request, spec }: Outcome): string[] {
  const unknown = request.imageVolumes?.get(imageOf(spec))?.unknown;
  if (unknown === undefined || isJob(spec.mode)) return [];
  if (unknown === 'unbuilt')
    return [
      'if the image that is built declares a VOLUME, its data outlives updates, and a task stops before its successor starts',
    ];
  return [
    `the VOLUMEs of image ${spec.task.container.image} are unknown: ${unknown.reason}. The service keeps the volumes that it has; at any other path, each task starts with a new one. To keep data there, list the path under volumes`,
  ];
}

/** Describes the anonymous volumes whose data the new tasks cannot adopt. */
function lostVolumes(view: StoreView, service: Service, { request, spec }: Outcome): string[] {
  if (isJob(spec.mode)) return [];
  const running = service.spec;
  const declared =
    request.imageVolumes?.get(imageOf(running))?.paths ?? request.imageVolumes?.get(imageOf(spec))?.paths;
  const scratch = spec.task.container.mounts
    ?.filter(({ source, volume }) => !source && !volumeSettingsOf(volume).follows)
    .map(pathOf);
  return unnamedPathsOf(running, declared ?? []).flatMap((path) => {
    const reason = scratch?.includes(path) ? undefined : whyNotAdopted(view, service, spec, path);
    const way = request.isLiteral
      ? `. To discard it, update the service with ${scratchMountOption(path)}`
      : '';
    return reason === undefined
      ? []
      : `the data at ${path} is lost, because the running task has it in an anonymous volume, and ${reason}. To keep it, first copy it out with "shoal cp"${way}`;
  });
}
