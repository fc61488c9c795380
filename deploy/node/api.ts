import { statfsSync } from 'node:fs';
import { join } from 'node:path';
import { guardedRoutes } from '#agent/api/access/guard.ts';
import { connectionRoutes } from '#agent/api/connections.ts';
import { commitRoutes } from '#agent/api/containers/commit.ts';
import { containerFileRoutes } from '#agent/api/containers/container-files.ts';
import { containerRoutes } from '#agent/api/containers/containers.ts';
import { execRoutes } from '#agent/api/containers/exec.ts';
import { dataRoutes } from '#agent/api/data.ts';
import { eventRoutes } from '#agent/api/events.ts';
import { buildRoutes } from '#agent/api/images/build.ts';
import { distributionRoutes } from '#agent/api/images/distribution.ts';
import { folderRoutes } from '#agent/api/images/folders.ts';
import { imageStoreInfo } from '#agent/api/images/image-facts.ts';
import { imageRoutes } from '#agent/api/images/images.ts';
import { uploadRoutes } from '#agent/api/images/uploads.ts';
import { metricsRoutes } from '#agent/api/metrics.ts';
import { missingFeatureRoutes } from '#agent/api/missing-features.ts';
import { networkRoutes } from '#agent/api/networks.ts';
import { withClusterBuilds } from '#agent/api/relay/builds.ts';
import { withClusterTasks } from '#agent/api/relay/other-nodes.ts';
import { systemRoutes } from '#agent/api/system.ts';
import { volumeRoutes } from '#agent/api/volumes.ts';
import { buildkitRoutes } from '#agent/buildkit/upgrade.ts';
import type { BuilderModules } from '#agent/core/build/build.ts';
import { BuildCache } from '#agent/core/build/cache/build-cache.ts';
import { CacheFolders } from '#agent/core/build/cache/folders.ts';
import { implement } from '#proto/api/routes.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { Route } from '#proto/http/router.ts';
import { json } from '#proto/http/types.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { type BuilderSetting, buildCacheRules } from './config/build-cache-rules.ts';
import type { Machine } from './machine.ts';
import type { LazySwarm } from './swarm/lazy-swarm.ts';

export interface NodeApiModules {
  readonly machine: Machine;
  readonly swarm: Pick<
    LazySwarm,
    'info' | 'networks' | 'ownership' | 'taskRelay' | 'buildRelay' | 'buildResultsOf'
  >;
  /** Returns the metrics in Prometheus' text format. */
  readonly scrape: () => Promise<string>;
  readonly builder: BuilderModules;
  readonly log: Log;
  readonly buildkit: Parameters<typeof buildkitRoutes>[1];
}

/** Returns the modules that all builds on this node share. */
export function builderModules(
  { engine, images }: Machine,
  builder: BuilderSetting,
  { log, ...shared }: { readonly clock: Clock; readonly random: Random; readonly log: Log },
): BuilderModules {
  const { store } = images;
  const caches = new CacheFolders(join(store.root, 'build-cache'), shared);
  const { blocks, bsize } = statfsSync(store.root);
  const rules = buildCacheRules(builder, blocks * bsize);
  const cache = new BuildCache({ rules }, { ...shared, store, log }, [caches]);
  return { ...shared, images, runner: engine.instructions, caches, cache };
}

/** Returns the routes of this machine. Those of the cluster are loaded with the swarm. */
export function nodeRoutes({ machine, swarm, builder, buildkit, log, scrape }: NodeApiModules): Route[] {
  const { engine, images, registries } = machine;
  const cluster = (caller: Caller) => swarm.networks(caller);
  const imageInfo = imageStoreInfo(images, builder.cache);
  const ofMachine = [
    ...systemRoutes({
      engine,
      swarm: () => swarm.info(),
      images: imageInfo,
      get opts() {
        return machine.info;
      },
    }),
    ...containerRoutes({ engine }),
    ...containerFileRoutes({ engine }),
    ...commitRoutes({ engine, store: images.store }),
    ...execRoutes({ engine }),
    ...volumeRoutes({ engine }),
    ...dataRoutes({ engine }),
    ...eventRoutes({ engine }),
    ...imageRoutes({ images, registries }),
    ...metricsRoutes(scrape),
    ...connectionRoutes(engine.modules.net),
    ...networkRoutes({ engine, cluster }),
    implement('GET /shoal/disk', async ({ version }) => {
      const { measureDisk } = await import('./data-root/usage.ts');
      return json(await measureDisk({ engine, images: imageInfo }, version));
    }),
  ];
  const guarded = guardedRoutes(ofMachine, { engine, cluster, ownership: () => swarm.ownership() });
  const all = [
    ...missingFeatureRoutes(),
    ...withClusterTasks(guarded, () => swarm.taskRelay()),
    ...buildRoutes(builder, buildkit),
    ...folderRoutes(images.store),
    ...uploadRoutes(images.store),
    ...buildkitRoutes({ log }, buildkit),
    ...distributionRoutes({ images, registries }),
  ];
  const resultsOf = (managerId: string) => swarm.buildResultsOf(managerId);
  return withClusterBuilds(all, { relay: () => swarm.buildRelay(), resultsOf, log });
}
