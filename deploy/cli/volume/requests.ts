import { setTimeout as sleep } from 'node:timers/promises';
import type { BackupView } from '#manager/api/volumes/backup-replies.ts';
import type { StartedView, VolumeView } from '#manager/api/volumes/replies.ts';
import type { OperationKind } from '#proto/types/volumes/volume.ts';
import { errorText, pathOf } from '../context.ts';
import { ApiError, type EngineClient } from '../engine-client.ts';
import { withProgress } from '../progress/waiting.ts';

export type Client = Pick<EngineClient, 'call'>;

/** Longer than an election or the restart of a daemon takes. */
const OUTAGE_MS_MAX = 60_000;
const RETRY_MS = 250;

export function readVolumes(client: Client): Promise<VolumeView[]> {
  return client.call('GET', '/shoal/volumes');
}

/** Returns no volumes if the manager runs a release that does not know them. */
export async function readKnownVolumes(client: Client): Promise<VolumeView[]> {
  return (await unlessNotFound(readVolumes(client))) ?? [];
}

export function readVolume(client: Client, name: string): Promise<VolumeView> {
  return client.call('GET', volumePath(name));
}

/** Returns the backups of a volume, the oldest first. */
export function readBackups(client: Client, name: string): Promise<BackupView[]> {
  return withProgress(
    `volume ${name}: reading its repository`,
    client.call('GET', `${volumePath(name)}/backups`),
  );
}

/** Starts an operation, or cancels the current one. Options that are undefined are left out. */
export function requestOperation(
  client: Client,
  kind: OperationKind | 'cancel',
  name: string,
  options: Readonly<Record<string, string | undefined>> = {},
): Promise<StartedView> {
  const given = Object.entries(options).filter((entry): entry is [string, string] => entry[1] !== undefined);
  const query = Object.fromEntries(given);
  if (kind === 'remove') return client.call('DELETE', volumePath(name), { query });
  return client.call('POST', `${volumePath(name)}/${kind}`, { query });
}

function volumePath(name: string): string {
  return `/shoal${pathOf('volumes', name)}`;
}

export async function unlessNotFound<T>(reply: Promise<T>): Promise<T | undefined> {
  try {
    return await reply;
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return undefined;
    throw error;
  }
}

/** Returns a client that repeats a request while the cluster has no leader or the daemon restarts. Only for reads. */
export function withRetries(client: Client): Client {
  return {
    async call<T>(...request: Parameters<Client['call']>): Promise<T> {
      const untilMs = performance.now() + OUTAGE_MS_MAX;
      for (;;) {
        try {
          return await client.call<T>(...request);
        } catch (error) {
          if (error instanceof ApiError && error.status < 500) throw error;
          if (performance.now() > untilMs) throw lostContact(error);
        }
        await sleep(RETRY_MS);
      }
    },
  };
}

function lostContact(cause: unknown): Error {
  const text = `no answer for ${OUTAGE_MS_MAX / 1_000} seconds, so the result is unknown: ask another manager`;
  return new Error(`${text}\n${errorText(cause)}`, { cause });
}
