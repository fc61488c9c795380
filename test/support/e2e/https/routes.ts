import { readlinkSync } from 'node:fs';
import type { Site } from '#deploy/demo/site.ts';
import type { LocalNode } from '#deploy/local/daemon.ts';
import { runningProcesses } from '../../processes.ts';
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

/** Returns the ids of the node's HAProxy processes: the master and its workers. */
export function haproxyPids({ execRoot }: LocalNode): string[] {
  return runningProcesses()
    .filter(({ pid, command }) => /^\S*haproxy /.test(command) && folderOf(pid).startsWith(`${execRoot}/`))
    .map(({ pid }) => pid);
}

function folderOf(pid: string): string {
  try {
    return readlinkSync(`/proc/${pid}/cwd`);
  } catch {
    return '';
  }
}
