import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type BackupModules, backupRunners } from '#agent/volumes/backup/back-up.ts';
import { Repositories, type RepositoriesModules } from '#agent/volumes/backup/repositories.ts';
import { restoreRunner } from '#agent/volumes/backup/restore.ts';
import type { PhaseJob } from '#agent/volumes/phase-runner.ts';
import { systemClock } from '#proto/base/clock.ts';
import { findProgram } from '#proto/base/find-program.ts';
import { nullLog } from '#proto/base/log.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { VolumeBackup } from '#proto/types/volumes/volume.ts';
import { operationOn, STAMP } from '#test/support/volume-rows.ts';
import { timeLimit } from '#test/support/wait-for.ts';

export const LIVE = { 'shoal.backup.mode': 'live' };

/** The runners of one node with real restic, for the volume `data`. By default the repository is a new folder. */
export class BackupLab implements AsyncDisposable {
  readonly folder = mkdtempSync(join(tmpdir(), 'shoal-test-backup-'));
  readonly dataPath = join(this.folder, 'data');
  readonly repositories: Repositories;
  /** What the managers answer. */
  access: RepositoryAccess = {
    ...{ repository: join(this.folder, 'new', 'repository'), password: 'correct horse', env: {} },
    ...{ clusterId: 'one', epoch: 0, hasBackups: false, mayCreate: true, rottenPacks: [] },
  };

  constructor(modules: Partial<RepositoriesModules> = {}) {
    mkdirSync(this.dataPath);
    this.repositories = new Repositories(
      { hostname: 'w1', lockHost: 'node-1', cacheDir: join(this.folder, 'cache') },
      {
        findRestic: () => findProgram('restic'),
        clock: systemClock,
        random: seededRandom(1),
        log: nullLog,
        ...modules,
      },
    );
  }

  /** Returns a job with a new staging folder. */
  job(settings: LabelMap = LIVE): PhaseJob {
    const workPath = mkdtempSync(join(this.folder, 'work-'));
    return {
      volume: { id: 'data', users: [], settings },
      operation: { ...operationOn('w1', { kind: 'backup', stamp: STAMP }), images: [] },
      dataPath: this.dataPath,
      stagingPath: mkdtempSync(join(this.folder, 'staging-')),
      workPath,
      onProgress: () => undefined,
      signal: timeLimit(),
    };
  }

  runners(modules: Partial<BackupModules> = {}): ReturnType<typeof backupRunners> {
    return backupRunners({
      repositories: this.repositories,
      accessOf: () => Promise.resolve(this.access),
      localCopy: () => Promise.resolve({}),
      taskOf: () => undefined,
      clock: systemClock,
      ...modules,
    });
  }

  async backUp(settings: LabelMap = {}): Promise<VolumeBackup | undefined> {
    return (await this.runners().upload(this.job({ ...LIVE, ...settings }))).backup;
  }

  async restore(job: PhaseJob): Promise<VolumeBackup | undefined> {
    return (await this.download(job)).backup;
  }

  download(job: PhaseJob): ReturnType<ReturnType<typeof restoreRunner>> {
    const accessOf = (): Promise<RepositoryAccess> => Promise.resolve(this.access);
    const modules = { repositories: this.repositories, accessOf, hostname: 'w1', clock: systemClock };
    return restoreRunner(modules)(job);
  }

  async ids(): Promise<string[]> {
    return (await this.repositories.list(this.access, timeLimit())).map(({ id }) => id);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.repositories[Symbol.asyncDispose]();
    rmSync(this.folder, { recursive: true });
  }
}
