import { setTimeout as sleep } from 'node:timers/promises';
import type { VolumeView } from '#manager/api/volumes/replies.ts';
import { ProgressDisplay } from '../progress/display.ts';
import type { ApiService } from '../service-spec.ts';
import type { ApiTask } from '../tasks.ts';
import { POLL_MS } from './follow.ts';
import { type Client, unlessNotFound, withRetries } from './requests.ts';
import { StartWatch } from './start-watch.ts';

/** Waits until the tasks that are bound to these volumes run on their nodes. Throws the cause if one fails or does not start. */
export async function followTasks(client: Client, volumes: readonly VolumeView[]): Promise<void> {
  // Loaded on demand: it needs the converters of all specs.
  const { mountsVolume } = await import('./service-volumes.ts');
  const reader = withRetries(client);
  const startedIds = new Set<string>();
  for (const volume of volumes) {
    for (const { ServiceID, Slot } of volume.Users.filter(({ Bound }) => Bound)) {
      const service = await unlessNotFound(reader.call<ApiService>('GET', `/services/${ServiceID}`));
      const replicas = service?.Spec.Mode.Replicated?.Replicas;
      if (!service || !replicas || service.Asleep) continue;
      const mounts = mountsVolume(service, volume.Name);
      const isBound = (slot: number): boolean => (Slot ?? slot) === slot && mounts(slot);
      const watch = new StartWatch({ nodeId: volume.NodeID, replicas, isBound, startedIds });
      const taskId = await waitForStart(reader, service, volume, watch);
      if (taskId !== undefined) startedIds.add(taskId);
    }
  }
}

/** Returns the id of the task that has started, if there was one to wait for. */
async function waitForStart(
  client: Client,
  { ID, Spec: { Name } }: ApiService,
  { Node }: VolumeView,
  watch: StartWatch,
): Promise<string | undefined> {
  const query = { filters: JSON.stringify({ service: [ID] }) };
  using display = new ProgressDisplay();
  for (;;) {
    const start = watch.next(await client.call<ApiTask[]>('GET', '/tasks', { query }), performance.now());
    switch (start.state) {
      case 'failed':
        throw new Error(`service ${Name} does not run: ${start.cause}\nSee "shoal service explain ${Name}".`);
      case 'needless':
        return undefined;
      case 'running':
        display.show([]);
        console.log(`Service ${Name} runs on ${Node}.`);
        return start.taskId;
      case 'starting':
        display.show([`service ${Name}: waiting for its task on ${Node}`]);
        await sleep(POLL_MS);
    }
  }
}
