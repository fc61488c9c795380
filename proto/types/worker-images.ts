import type { Cluster } from './objects.ts';

/**
 * The label of the cluster that says whether the tag of a worker may stand in for a registry. It is a label because
 * docker's client drops unknown fields of the swarm's spec at each `docker swarm update`.
 */
export const WORKER_IMAGES_LABEL = 'shoal.worker-images';

/** The values of the label; the first is the default. */
export const WORKER_IMAGES_VALUES = ['warn', 'refuse'];

export function refusesWorkerImages(cluster: Pick<Cluster, 'spec'> | undefined): boolean {
  return cluster?.spec.labels?.[WORKER_IMAGES_LABEL] === 'refuse';
}
