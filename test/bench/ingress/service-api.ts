import { setTimeout as sleep } from 'node:timers/promises';
import { clientOf } from '#deploy/local/cluster.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';

/* Requests to the first manager. They are timed, so no docker client is started for them. */

interface Spec {
  readonly Name: string;
  readonly Labels: Readonly<Record<string, string>>;
  readonly Mode: object;
  readonly TaskTemplate: { readonly ContainerSpec: object; readonly ForceUpdate?: number };
}

interface Service {
  readonly Version: { readonly Index: number };
  readonly Spec: Spec;
  readonly UpdateStatus?: { readonly State: string };
}

interface Task {
  readonly ID: string;
  readonly Status: { readonly State: string; readonly Timestamp: string };
}

/** Returns the time in milliseconds, comparable with the API's. */
export function nowMs(): number {
  return performance.timeOrigin + performance.now();
}

export function inspect(cluster: E2eCluster, name: string): Promise<Service> {
  return cluster.get('m1', `/services/${name}`);
}

/** Creates a service of the image `web:1` with a route for the host NAME.localhost. */
export async function createRouted(cluster: E2eCluster, name: string, replicas: number): Promise<void> {
  const body: Spec = {
    Name: name,
    Labels: { 'shoal.http.host': `${name}.localhost` },
    Mode: { Replicated: { Replicas: replicas } },
    TaskTemplate: { ContainerSpec: { Image: 'web:1' } },
  };
  await clientOf(cluster.node('m1')).call('POST', '/services/create', { body });
}

/** Replaces fields of a service's spec. Returns the time of the request. */
export async function update(
  cluster: E2eCluster,
  name: string,
  change: (spec: Spec) => Partial<Spec>,
): Promise<number> {
  const { Version: version, Spec: spec } = await inspect(cluster, name);
  const call = { query: { version: String(version.Index) }, body: { ...spec, ...change(spec) } };
  const askedAtMs = nowMs();
  await clientOf(cluster.node('m1')).call('POST', `/services/${name}/update`, call);
  return askedAtMs;
}

export function addLabels(cluster: E2eCluster, name: string, labels: Spec['Labels']): Promise<number> {
  return update(cluster, name, ({ Labels }) => ({ Labels: { ...Labels, ...labels } }));
}

export async function runningTasks(cluster: E2eCluster, name: string): Promise<Task[]> {
  const tasks = await cluster.get<Task[]>('m1', '/tasks', { service: [name] });
  return tasks.filter(({ Status }) => Status.State === 'running');
}

/** Returns the time at which `holds` first resolves with true. An exception counts as false. */
export async function timeOf(
  holds: () => Promise<boolean>,
  pollMs: number,
  signal: AbortSignal,
): Promise<number> {
  while (!(await holds().catch(() => false))) await sleep(pollMs, undefined, { signal });
  return nowMs();
}
