import type { VolumeView } from '#manager/api/volumes/replies.ts';
import { systemClock } from '#proto/base/clock.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { RunningMount, StackState } from '../../compose/folders/places.ts';
import type { EngineClient } from '../../engine-client.ts';
import { withRetries } from '../retry.ts';
import { PLAN_PATIENCE_MS } from '../stack-client.ts';

interface ServiceJson {
  readonly Spec: {
    readonly Name: string;
    readonly Mode: object;
    readonly TaskTemplate: {
      readonly ContainerSpec?: {
        readonly Mounts?: readonly RunningMount[];
        readonly Configs?: readonly { readonly File?: { readonly Name: string } }[];
      };
    };
  };
}

/** Asks a manager for the services of a stack and, if binds depend on them, the volumes. */
export async function stackStateOf(
  stack: string,
  withVolumes: boolean,
  client: Pick<EngineClient, 'call'>,
): Promise<StackState> {
  const get = <T>(path: string, query: Record<string, string> = {}): Promise<T> =>
    withRetries(() => client.call<T>('GET', path, { query }), { patienceMs: PLAN_PATIENCE_MS }, systemClock);
  const [services, volumes] = await Promise.all([
    get<ServiceJson[]>('/services', { filters: JSON.stringify({ label: [`${STACK_LABEL}=${stack}`] }) }),
    withVolumes ? get<VolumeView[]>('/shoal/volumes') : [],
  ]);
  return {
    services: new Map(
      services.map(({ Spec: { Name, Mode, TaskTemplate } }) => {
        const { Mounts: mounts = [], Configs = [] } = TaskTemplate.ContainerSpec ?? {};
        const isJob = 'ReplicatedJob' in Mode || 'GlobalJob' in Mode;
        return [Name, { isJob, mounts, configTargets: Configs.flatMap(({ File }) => File?.Name ?? []) }];
      }),
    ),
    volumes: new Map(
      volumes.map(({ Name, Labels: labels, SizeBytes: sizeBytes = 0 }) => [
        Name,
        { folder: volumeSettingsOf({ labels }).folder, sizeBytes },
      ]),
    ),
  };
}
