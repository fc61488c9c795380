import { haproxyProcesses } from '#agent/core/linux/processes/haproxy.ts';
import { ingressPlace } from '#agent/ingress/remove.ts';
import type { Site } from '#deploy/demo/site.ts';
import type { LocalNode } from '#deploy/local/daemon.ts';
import { instanceOf } from '#deploy/node/data-root/instance.ts';
import { waitFor } from '../../wait-for.ts';
import type { E2eCluster } from '../e2e-cluster.ts';
import { type Answer, visit } from './site.ts';

/** Returns a site whose certificate comes from the cluster's own authority. Waits until the cluster has one. */
export async function clusterSite(cluster: E2eCluster, host: string): Promise<Site> {
  return {
    host,
    root: await waitFor('the cluster has a root', () => cluster.shoal('m1', ['certificate', 'root'])),
  };
}

/** Waits until every node serves the site with a valid certificate, and returns their answers. */
export function untilServed({ nodes }: E2eCluster, site: Site): Promise<Answer[]> {
  return Promise.all(
    nodes.map(({ name, address }) => waitFor(`${name} serves ${site.host}`, () => visit(address, site))),
  );
}

/** Returns the folder with the files of the node's HAProxy, its keys among them. */
export function ingressFolder({ execRoot, dataRoot }: LocalNode): string {
  return ingressPlace(execRoot, instanceOf(dataRoot)).folder;
}

/** Returns the process ids of the node's HAProxy, the oldest first. */
export function haproxyPids(node: LocalNode): number[] {
  return haproxyProcesses(ingressFolder(node)).map(({ pid }) => pid);
}
