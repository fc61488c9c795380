import { callApi, type Transport } from '#proto/api/client.ts';
import type { ServiceJson } from '#proto/api/docker.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { refused } from '#proto/base/errors.ts';
import { isLost } from '#proto/text/volumes.ts';
import { waitUntil } from '../progress/wait.ts';
import { harmless } from '../terminal.ts';
import { isJob } from './jobs.ts';

/** Longer than the longest drain of connections, which is an hour. */
const DEADLINE_MS = 2 * 3_600_000;
/** A refresh may wait for a backup that takes hours. */
const COPY_DEADLINE_MS = 5 * 60_000;
const WITH_PROCESS = ['starting', 'running'];
const ON_NODE = ['assigned', 'accepted', 'preparing', 'ready', ...WITH_PROCESS];

/** Waits until no task of a service runs. Returns false if a node that is down has not confirmed that. */
export function awaitStop(client: Transport, service: ServiceJson): Promise<boolean> {
  const { Name } = service.Spec;
  const query = { filters: { service: [service.ID] } };
  // A job that keeps failing always has a task that is ready.
  const states = isJob(service) ? WITH_PROCESS : ON_NODE;
  const line = isJob(service)
    ? `job ${Name}: waiting for the end of its run; --force does not wait`
    : `service ${Name}: stopping`;
  return waitUntil<boolean>(
    { see: `shoal service ps ${Name}`, deadlineMs: DEADLINE_MS },
    async ({ reader }) => {
      const tasks = await callApi(reader(client), 'GET /tasks', { query });
      const left = tasks.filter(({ Status }) => states.includes(Status.State));
      if (left.length === 0) return { result: true };
      const nodes = await callApi(reader(client), 'GET /nodes');
      const down = nodes.filter(({ Status }) => Status.State === 'down').map(({ ID }) => ID);
      if (left.every(({ NodeID = '' }) => down.includes(NodeID))) return { result: false };
      const { Stopped } = await callApi(reader(client), 'GET /services/{id}', { id: service.ID });
      if (!Stopped && !isJob(service)) throw refused(`service ${Name} was started again by another request`);
      return { waiting: [line] };
    },
  );
}

/** Waits until the standby copies have the last writes of these stopped services. Returns a warning for each copy that has not. */
export function awaitStandbyCopies(
  client: Transport,
  services: readonly Pick<ServiceJson, 'ID'>[],
  { force }: { readonly force?: boolean },
): Promise<string[]> {
  const ids = new Set(services.map(({ ID }) => ID));
  let behind: VolumeView[] = [];
  const warnings = (): string[] => behind.map(oldCopyText);
  return waitUntil<string[]>(
    { see: 'shoal volume ls', deadlineMs: COPY_DEADLINE_MS, atDeadline: warnings },
    async ({ reader }) => {
      behind = (await callApi(reader(client), 'GET /shoal/volumes')).filter(
        ({ Standby, Users }) => Standby?.OlderThanStop && Users.some(({ ServiceID }) => ids.has(ServiceID)),
      );
      const awaited = behind.filter((volume) => !isLost(volume) && volume.Standby?.Error === undefined);
      if (force || awaited.length === 0) return { result: warnings() };
      return { waiting: awaited.map(({ Name }) => `volume ${Name}: refreshing its standby copy`) };
    },
  );
}

/** If a service has been scaled down to `replicas`, waits for its standby copies as a stop does. */
export async function maybeAwaitCopies(
  client: Transport,
  before: ServiceJson,
  replicas: number,
): Promise<void> {
  const { Mode, TaskTemplate } = before.Spec;
  if (replicas >= (Mode.Replicated?.Replicas ?? 0)) return;
  if (!TaskTemplate.ContainerSpec.Mounts?.some(({ Type }) => Type === 'volume')) return;
  for (const warning of await awaitStandbyCopies(client, [before], {}))
    console.error(`Warning: ${harmless(warning)}`);
}

function oldCopyText({ Name, Node, Standby }: VolumeView): string {
  const cause = Standby?.Error ?? 'see "shoal volume ls"';
  return `the last writes to volume ${Name} are on ${Node}, but not yet in a standby copy: ${cause}`;
}
