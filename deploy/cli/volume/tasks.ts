import { setTimeout as sleep } from 'node:timers/promises';
import type { VolumeView } from '#manager/api/volumes/replies.ts';
import type { ApiService } from '../service-spec.ts';
import type { ApiTask } from '../tasks.ts';
import { POLL_MS } from './follow.ts';
import { type Client, unlessNotFound, withRetries } from './requests.ts';
import { StartWatch } from './start-watch.ts';
import { openStatusDisplay } from './status-display.ts';

/** Waits until the tasks that are bound to a volume run on its node. Throws the cause if one fails or does not start. */
export async function followTasks(client: Client, volume: VolumeView): Promise<void> {
  // Loaded on demand: it needs the converters of all specs.
  const { mountsVolume } = await import('./service-volumes.ts');
  const reader = withRetries(client);
  for (const { ServiceID, Slot } of volume.Users.filter(({ Bound }) => Bound)) {
    const service = await unlessNotFound(reader.call<ApiService>('GET', `/services/${ServiceID}`));
    if (!service?.Spec.Mode.Replicated?.Replicas) continue;
    const mounts = mountsVolume(service, volume.Name);
    const isBound = (slot: number): boolean => (Slot ?? slot) === slot && mounts(slot);
    if (await waitForStart(reader, service, volume, isBound))
      console.log(`Service ${service.Spec.Name} runs on ${volume.Node}.`);
  }
}

/** Returns false if the service has no slot that is bound to the volume. */
async function waitForStart(
  client: Client,
  { ID, Spec }: ApiService,
  { Node, NodeID }: VolumeView,
  isBound: (slot: number) => boolean,
): Promise<boolean> {
  using display = await openStatusDisplay();
  const watch = new StartWatch({ nodeId: NodeID, replicas: Spec.Mode.Replicated?.Replicas ?? 0, isBound });
  const query = { filters: JSON.stringify({ service: [ID] }) };
  for (;;) {
    const start = watch.next(await client.call<ApiTask[]>('GET', '/tasks', { query }), performance.now());
    if (start.state === 'failed')
      throw new Error(
        `service ${Spec.Name} does not run: ${start.cause}\nSee "shoal service explain ${Spec.Name}".`,
      );
    if (start.state !== 'starting') return start.state === 'running';
    display.show([`service ${Spec.Name}: starting on ${Node}`]);
    await sleep(POLL_MS);
  }
}
