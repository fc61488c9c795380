import { CONTAINER_OPERATIONS } from './container-operations.ts';
import { CONTAINER_SETTINGS } from './container-settings.ts';
import type { Effect } from './effect.ts';
import { IMAGES } from './images.ts';
import { NETWORKS } from './networks.ts';
import { SERVICES } from './services.ts';
import { SWARM, SWARM_INIT } from './swarm.ts';
import { VOLUMES } from './volumes.ts';

/** The effects in the order in which they run on one daemon. They leave it in a swarm. */
export const EFFECTS: readonly Effect[] = [
  ...[...CONTAINER_SETTINGS, ...CONTAINER_OPERATIONS, ...IMAGES, ...VOLUMES, ...NETWORKS],
  ...[SWARM_INIT, ...SERVICES, ...SWARM],
];
