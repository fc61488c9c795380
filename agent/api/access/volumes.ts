import { ShoalError } from '#proto/base/errors.ts';
import { seesCommands } from '#proto/http/access.ts';
import { json } from '#proto/http/types.ts';
import { shownLabels } from '#proto/types/access/shown-labels.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { diskUsage } from '../disk-usage.ts';
import { shownListItem } from './containers.ts';
import { changedReply, type Rule, type Scope, visibleContainers, visibleProjects } from './scope.ts';

/* Only administrators see the options of a volume, which may hold the password of a file server. */

interface VolumeView {
  readonly Name: string;
  readonly Labels: LabelMap | null;
}

interface VolumeList {
  readonly Volumes: readonly VolumeView[];
  readonly Warnings: readonly string[] | null;
}

export const listOwnVolumes: Rule = (scope) =>
  changedReply<VolumeList>(scope, async ({ Volumes }) => {
    const visible = await visibleProjects(
      scope,
      'volume',
      Volumes.map(({ Name }) => Name),
    );
    const own = Volumes.filter(({ Name }) => visible.has(Name));
    return { Volumes: own.map((view) => shownVolume(scope, visible, view)), Warnings: null };
  });

export const inspectVolume: Rule = async (scope) => {
  const { ref } = scope.request;
  const visible = await visibleProjects(scope, 'volume', [ref]);
  if (visible.has(ref)) return changedReply<VolumeView>(scope, (view) => shownVolume(scope, visible, view));
  throw new ShoalError('NOT_FOUND', `get ${ref}: no such volume`);
};

type Projects = ReadonlyMap<string, string>;

function shownVolume(scope: Scope, projects: Projects, view: VolumeView): VolumeView & { Options: null } {
  return { ...view, Labels: labelsOf(scope, projects.get(view.Name), view.Labels), Options: null };
}

function labelsOf({ request }: Scope, project: string | undefined, labels: LabelMap | null): LabelMap | null {
  return project !== undefined && seesCommands(request.caller, project)
    ? labels
    : labels && shownLabels(labels);
}

/** Images and the build cache are left out, because projects share their layers. */
export const measureOwnDiskUsage: Rule = async (scope) => {
  const { engine, request } = scope;
  const own = await visibleContainers(scope);
  const all = engine.modules.volumes.list();
  const visible = await visibleProjects(
    scope,
    'volume',
    all.map(({ name }) => name),
  );
  const volumes = all
    .filter(({ name }) => visible.has(name))
    .map((each) => ({
      ...each,
      labels: labelsOf(scope, visible.get(each.name), each.labels),
      options: null,
    }));
  const shown = (item: Readonly<Record<string, unknown>>): unknown => shownListItem(scope, own, item);
  const { containers } = own;
  return json(
    await diskUsage({ engine: { ...engine, containers }, volumes, keptLogBytes: 0, shown }, request),
  );
};
