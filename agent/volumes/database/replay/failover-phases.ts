import type { Clock } from '#proto/base/clock.ts';
import { refused } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { VolumeDisk } from '../../disk.ts';
import type { PhaseJob, PhaseRunner } from '../../phase-runner.ts';
import type { ChainFolders } from '../follower/chain-folders.ts';
import type { Followers } from '../follower/followers.ts';
import type { LogDriver } from '../log-driver.ts';
import { standbyCopyOf } from './copy-paths.ts';
import { BrokenLogError } from './replay-log.ts';

/* The phases of a failover whose volumes may hold a database. */

export interface FailoverModules {
  /** See `Leases.waitOut`. */
  readonly waitOut: PhaseRunner;
  readonly followers: Pick<Followers, 'close' | 'hasLostServer'>;
  readonly folders: Pick<ChainFolders, 'logPathOf'>;
  readonly driver: Pick<LogDriver, 'replay' | 'tidy'>;
  readonly disk: Pick<VolumeDisk, 'read' | 'stagingPaths'>;
  /** Makes the next round of the standby copy compare all files of this directory. */
  readonly forgetListings: (volume: string) => Promise<void>;
  readonly clock: Clock;
  readonly log: Log;
}

const LOOK_EVERY_MS = 200;

export function failoverRunners(modules: FailoverModules): Record<'outlast-lease' | 'replay', PhaseRunner> {
  return {
    async 'outlast-lease'(job) {
      await outlastLease(job, modules);
      if (job.operation.replay === undefined) await tidy(job, modules);
      return {};
    },
    replay: (job) =>
      job.operation.replay?.volume === job.volume.id ? replay(job, modules) : Promise.resolve({}),
  };
}

/** The next phase stops the follower, after which the old server confirms no commit. A server that it cannot reach is unlikely to serve reads. */
async function outlastLease(job: PhaseJob, { waitOut, followers, clock }: FailoverModules): Promise<void> {
  const { volume = '', chainId = '', mayHurry } = job.operation.replay ?? {};
  const ended = new AbortController();
  const signal = AbortSignal.any([job.signal, ended.signal]);
  // If the refusal of leases cannot be stored, `waitOut` rejects before the first look.
  const untilLost = async (): Promise<void> => {
    do await clock.sleep(LOOK_EVERY_MS, signal);
    while (!followers.hasLostServer({ volume, chainId }));
  };
  await Promise.race([waitOut({ ...job, signal }), ...(mayHurry ? [untilLost()] : [])]).finally(() =>
    ended.abort(),
  );
}

/** A slot without a follower would keep all log. The data's node drops it, too, but only in a database that still has the label. */
async function tidy({ volume }: PhaseJob, { driver, disk, log }: FailoverModules): Promise<void> {
  const copy = standbyCopyOf(volume, disk, [volume.id]);
  if (copy === undefined) return;
  await driver.tidy(copy).catch((err: unknown) => {
    log.warn('cannot delete the slot of a database', { volume: volume.id, err });
  });
}

async function replay(job: PhaseJob, modules: FailoverModules): ReturnType<PhaseRunner> {
  const { followers, folders, driver, disk, forgetListings } = modules;
  const { volume, operation, signal } = job;
  const key = { volume: volume.id, chainId: operation.replay?.chainId ?? '' };
  const chain = await followers.close(key);
  const fault = chain ? chain.fault : 'the directory of its log is gone';
  if (fault !== undefined || (operation.replay?.isComplete && chain?.range === undefined))
    throw new BrokenLogError(
      'FAILED_PRECONDITION',
      `volume ${volume.id} cannot be replayed: ${fault ?? 'its log is empty'}`,
    );
  const copy = standbyCopyOf(volume, disk);
  if (copy === undefined)
    throw refused(`volume ${volume.id}: the managers have not named its database's service`);
  for (const name of copy.folders.keys())
    if ((await disk.read(name)).standby === undefined)
      throw refused(
        `the database of volume ${volume.id} also has files in volume ${name}, of which this node has no standby copy`,
      );
  return await driver.replay({
    ...copy,
    logPath: folders.logPathOf(key),
    checksTail: true,
    beforeChange: async () => {
      for (const name of copy.folders.keys()) await forgetListings(name);
    },
    onProgress: job.onProgress,
    signal,
  });
}
