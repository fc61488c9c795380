import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { Checkout } from '#deploy/cli/compose/checkout/checkout.ts';
import { projectPathOf } from '#deploy/cli/compose/folders/binds.ts';
import { findPlaces } from '#deploy/cli/compose/folders/find-places.ts';
import { NEW_STACK, type StackState } from '#deploy/cli/compose/folders/places.ts';
import { readLocalPath } from '#deploy/cli/compose/local-paths.ts';
import { trackedFilter } from '#deploy/cli/compose/preview/tracked.ts';
import type { FileReferenceJson, MountJson } from '#proto/api/docker.ts';
import type { StackJson } from '#proto/api/stacks.ts';
import { translatedService } from './translated.ts';

export function checkout(t: ExecutionContext, files: Record<string, string> = {}): string {
  const directory = mkdtempSync(join(tmpdir(), 'shoal-folders-'));
  t.teardown(() => rmSync(directory, { recursive: true }));
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), content);
  }
  return directory;
}

/** Translates the service `web` with these binds. Each source is written as `${PWD}/PATH`, and its target is `/PATH`. */
export async function deployed(
  directory: string,
  items: Record<string, object>,
  running: StackState = NEW_STACK,
  isPreview = false,
) {
  const volumes = Object.entries(items).map(([path, more]) => ({
    type: 'bind',
    source: join(directory, path),
    target: join('/m', path),
    ...more,
  }));
  const facts = { stack: 'shop', directory, spellings: [directory], relativeBinds: new Map(), running };
  const binds = volumes.flatMap((mount) => {
    const path = projectPathOf(facts, 'web', mount);
    return path === undefined ? [] : [{ service: 'web', mount, path }];
  });
  const filter = isPreview ? trackedFilter(directory) : undefined;
  const files = new Checkout({ directory, named: binds.map(({ path }) => path), filter });
  const paths = new Map(binds.map(({ path }) => [path, readLocalPath(path, files)]));
  const { places, uploads } = await findPlaces({ ...facts, paths, checkout: files }, binds);
  const translation = translatedService({ volumes }, {}, { ...facts, paths, places });
  const sent = uploads.map(({ entries }) =>
    entries.filter(({ stats }) => stats.isFile()).map(({ name }) => name),
  );
  const said = [...translation.problems, ...translation.warnings].map(({ Message }) => Message).join('\n');
  return { ...translation, uploads, sent, said, mounts: translation.spec.task.container.mounts ?? [] };
}

/** Returns the state of a cluster that runs the stack, and has measured its volumes. */
export function stateOf({ Services }: StackJson, sizeBytes = 1): StackState {
  const { TaskTemplate } = Services[0] as unknown as {
    TaskTemplate: { ContainerSpec: { Mounts?: MountJson[]; Configs?: FileReferenceJson[] } };
  };
  const { Mounts: mounts = [], Configs: configs = [] } = TaskTemplate.ContainerSpec;
  const configTargets = configs.flatMap(({ File }) => File?.Name ?? []);
  const volumes = mounts.map(
    ({ Source = '', VolumeOptions }) =>
      [Source, { folder: VolumeOptions?.Labels?.['shoal.volume.folder'], sizeBytes }] as const,
  );
  return {
    services: new Map([
      ['shop_web', { isJob: false, mounts, configTargets, references: { secrets: [], configs } }],
    ]),
    volumes: new Map(volumes),
  };
}
