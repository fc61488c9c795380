import { ShoalError } from '#proto/base/errors.ts';
import { json } from '#proto/http/types.ts';
import { diskUsage } from '../disk-usage.ts';
import { changedReply, type Rule, visibleContainers, visibleProjects } from './scope.ts';

/* Only administrators see the options of a volume, which may hold the password of a file server. */

interface VolumeList {
  readonly Volumes: readonly { readonly Name: string }[];
  readonly Warnings: readonly string[] | null;
}

export const listOwnVolumes: Rule = (scope) =>
  changedReply<VolumeList>(scope, async ({ Volumes }) => {
    const visible = await visibleProjects(
      scope,
      'volume',
      Volumes.map(({ Name }) => Name),
    );
    return { Volumes: Volumes.filter(({ Name }) => visible.has(Name)).map(withoutOptions), Warnings: null };
  });

export const inspectVolume: Rule = async (scope) => {
  const { ref } = scope.request;
  if ((await visibleProjects(scope, 'volume', [ref])).has(ref))
    return changedReply<object>(scope, withoutOptions);
  throw new ShoalError('NOT_FOUND', `get ${ref}: no such volume`);
};

function withoutOptions<View extends object>(view: View): View {
  return { ...view, Options: null };
}

/** Images and the build cache are left out, because projects share their layers. */
export const measureOwnDiskUsage: Rule = async (scope) => {
  const { engine, request } = scope;
  const { containers } = await visibleContainers(scope);
  const all = engine.modules.volumes.list();
  const visible = await visibleProjects(
    scope,
    'volume',
    all.map(({ name }) => name),
  );
  const volumes = all.filter(({ name }) => visible.has(name)).map((volume) => ({ ...volume, options: null }));
  return json(await diskUsage({ engine: { ...engine, containers }, volumes, keptLogBytes: 0 }, request));
};
