import type { Transport } from '#proto/api/client.ts';
import { callApi } from '#proto/api/client.ts';
import { messageOf } from '#proto/base/errors.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { SentAnswer, StackState } from '../../compose/folders/places.ts';
import { patient } from '../../progress/retry.ts';
import { PLAN_PATIENCE_MS } from '../stack-client.ts';

/** Asks a manager for the services of a stack and, if binds depend on them, the volumes. */
export async function stackStateOf(
  stack: string,
  withVolumes: boolean,
  client: Transport,
): Promise<StackState> {
  const reader = patient(client, PLAN_PATIENCE_MS);
  const [services, volumes] = await Promise.all([
    callApi(reader, 'GET /services', { query: { filters: { label: [`${STACK_LABEL}=${stack}`] } } }),
    withVolumes ? callApi(reader, 'GET /shoal/volumes') : [],
  ]);
  return {
    services: new Map(
      services.map(({ Spec: { Name, Mode, TaskTemplate } }) => {
        const {
          Mounts: mounts = [],
          Configs: configs = [],
          Secrets: secrets = [],
        } = TaskTemplate.ContainerSpec ?? {};
        const isJob = 'ReplicatedJob' in Mode || 'GlobalJob' in Mode;
        const configTargets = configs.flatMap(({ File }) => File?.Name ?? []);
        return [Name, { isJob, mounts, configTargets, references: { secrets, configs } }];
      }),
    ),
    volumes: new Map(
      volumes.map(({ Name, Labels: labels, SizeBytes: sizeBytes = 0, Files: files }) => [
        Name,
        { folder: volumeSettingsOf({ labels }).folder, sizeBytes, files },
      ]),
    ),
    sentFilesOf: (name) => sentFilesOf(name, client),
  };
}

async function sentFilesOf(name: string, client: Transport): Promise<SentAnswer> {
  try {
    return await callApi(client, 'GET /shoal/volumes/{name}/sent-files', { name });
  } catch (error) {
    return { failure: messageOf(error) };
  }
}
