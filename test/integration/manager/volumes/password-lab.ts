import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PATIENT, Restic } from '#agent/volumes/backup/restic.ts';
import { backupOf } from '#manager/api/backup.ts';
import { exposedBackupProblems } from '#manager/observe/status/problems/exposed-backups.ts';
import { withoutStoredFields } from '#manager/store/unstored.ts';
import { keepManagersBackedUp } from '#manager/volumes/backups/keeper.ts';
import { type RepositoryApiModules, repositoryRoutes } from '#manager/volumes/backups/routes.ts';
import { givenAccess, tryRepository } from '#manager/volumes/backups/trial.ts';
import { volumeService } from '#manager/volumes/node-calls.ts';
import type { RestoredManagersView } from '#proto/api/managers.ts';
import { systemClock } from '#proto/base/clock.ts';
import { findProgram } from '#proto/base/find-program.ts';
import { nullLog } from '#proto/base/log.ts';
import { repositoryAccess } from '#proto/convert/volume.ts';
import type * as wire from '#proto/gen/shoal.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { ClusterId, NodeId } from '#proto/types/ids.ts';
import type { Cluster } from '#proto/types/objects.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { VolumeBackup } from '#proto/types/volumes/volume.ts';
import { BackupLab } from '#test/support/engine/backup-lab.ts';
import { callRoutes } from '#test/support/routes.ts';
import { operationOn, STAMP, volumeOn } from '#test/support/volume-rows.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';
import { ApiLab, node, SELF } from '../../../unit/manager/api/lab.ts';

export const PASSWORD = 'password of the operator';
/** The value of a secret in the store. */
export const SECRET = 'key of the payments';

/** A manager with an in-memory store, and the worker w1 with the volume `data`. Both use real restic. */
export class PasswordLab implements AsyncDisposable {
  readonly api: ApiLab;
  readonly backups = new BackupLab();
  readonly location = join(this.backups.folder, 'repository');
  #lastBackup: VolumeBackup | undefined;

  constructor(api: ApiLab) {
    this.api = api;
  }

  static async open(): Promise<PasswordLab> {
    const api = await ApiLab.open();
    await api.write(node('w1'));
    await api.control.secrets.create({ name: 'payments', data: Buffer.from(SECRET) });
    return new PasswordLab(api);
  }

  /** Stores the password as a secret. */
  async labelsFor(location: string, password: string): Promise<LabelMap> {
    const name = `password-${this.api.view.version}`;
    await this.api.control.secrets.create({ name, data: Buffer.from(password) });
    return { 'shoal.backup.repository': location, 'shoal.backup.password-secret': name };
  }

  async setRepository(location: string, password: string): Promise<void> {
    const labels = await this.labelsFor(location, password);
    const cluster = withoutStoredFields(this.api.view.cluster as Cluster);
    await this.api.write({ kind: 'putCluster', cluster: { ...cluster, spec: { ...cluster.spec, labels } } });
  }

  /** Does what `shoal backup enable` does before its first backups. Returns the access that was sent to the nodes. */
  async enable(repository: string, password: string): Promise<RepositoryAccess> {
    const sent: wire.RepositoryAccess[] = [];
    const client = () => ({ tryRepository: async (access: wire.RepositoryAccess) => void sent.push(access) });
    const modules = { repositories: this.backups.repositories, dialer: { client } as unknown as RpcDialer };
    await tryRepository(this.api.view, { repository, password }, modules, timeLimit());
    await this.setRepository(repository, password);
    return repositoryAccess.fromWire(sent[0] as wire.RepositoryAccess);
  }

  /** Returns the managers' answer to the worker during a backup of the volume. */
  async accessOfWorker(labels: LabelMap = {}): Promise<RepositoryAccess> {
    const operation = operationOn('w1', { kind: 'backup' });
    await this.api.write(volumeOn('w1', { labels, operation, ...this.#record }));
    const peer = { nodeId: 'w1' as NodeId, role: 'worker', clusterId: 'c' as ClusterId } as const;
    const service = volumeService({ ...this.api.modules, repositories: this.backups.repositories });
    const answer = await service.repository(
      { volume: 'data' },
      { peer, peerAddr: 'w1:1', signal: timeLimit() },
    );
    await this.api.write(volumeOn('w1', { labels, ...this.#record }));
    return repositoryAccess.fromWire(answer as wire.RepositoryAccess);
  }

  get #record(): { lastBackup?: VolumeBackup } {
    return this.#lastBackup ? { lastBackup: this.#lastBackup } : {};
  }

  async backUpVolume(content: string): Promise<void> {
    writeFileSync(join(this.backups.dataPath, 'file'), content);
    this.backups.access = await this.accessOfWorker();
    this.#lastBackup = await this.backups.backUp();
    await this.api.write(volumeOn('w1', this.#record));
  }

  /** Returns the content of the restored file. */
  async restoreVolume(labels?: LabelMap): Promise<string> {
    // The last backup of such a volume is in the swarm's present repository.
    if (labels) this.#lastBackup = undefined;
    this.backups.access = await this.accessOfWorker(labels);
    const job = this.backups.job();
    await this.backups.restore(job);
    return readFileSync(join(job.stagingPath, 'file'), 'utf8');
  }

  #state(): AsyncIterable<Uint8Array> {
    const { store, log: consensus, machine } = this.api.opened;
    return backupOf({ nodeId: SELF, store, consensus, machine }, systemClock);
  }

  /** Returns the id of the backup. */
  async backUpManagers(): Promise<string> {
    const { store } = this.api.opened;
    await this.api.control.cluster.startBackup();
    const term = new AbortController();
    const sources = { contents: () => this.#state(), exportImages: () => Promise.resolve(undefined) };
    const modules = { ...sources, store, repositories: this.backups.repositories, clock: systemClock };
    const leading = keepManagersBackedUp({ ...modules, log: nullLog }, term.signal);
    await waitFor('the backup has ended', () => store.view().cluster?.backup?.startedAtMs === undefined);
    term.abort();
    await leading;
    const { last, failure } = store.view().cluster?.backup ?? {};
    if (failure || !last) throw new Error(failure?.error);
    return last.id;
  }

  /** Writes a valid backup of the managers with any access, and returns its id. */
  async saveState(access: RepositoryAccess): Promise<string> {
    const request = { of: { isInPart: true }, source: () => this.#state(), keep: {}, signal: timeLimit() };
    return (await this.backups.repositories.save(access, request)).id;
  }

  /** Writes backups of the volume and the managers with the arguments that release 0.6.0 gave restic. */
  async writeAsReleased(repository: string, clusterTags: string, content: string): Promise<void> {
    writeFileSync(join(this.backups.dataPath, 'file'), content);
    const { connections } = this.backups.repositories;
    const modules = { findRestic: () => findProgram('restic'), connections, clock: systemClock };
    const restic = new Restic({ hostname: 'w1', lockHost: 'w1' }, modules);
    const access = givenAccess({ repository, password: PASSWORD });
    const call = { patience: PATIENT, signal: timeLimit() };
    await restic.call(access, {
      ...call,
      args: [
        'backup',
        '--host=data',
        `--tag=${clusterTags},volume=data,uid=${STAMP.uid},generation=1`,
        '/data',
      ],
      mounts: [{ source: this.backups.dataPath, target: '/data' }],
    });
    await restic.call(access, {
      ...call,
      args: [
        'backup',
        '--host=managers',
        `--tag=${clusterTags},managers`,
        '--stdin',
        '--stdin-filename=managers.backup',
      ],
      input: this.#state(),
    });
  }

  /** Returns the id of the backup that a restore of the managers takes, after reading it. */
  async chosenBackup(Repository: string, Password: string, BackupID?: string): Promise<string> {
    const modules = { ...this.api.modules, repositories: this.backups.repositories };
    const body = Buffer.from(JSON.stringify({ Repository, Password, BackupID, DryRun: true }));
    const reply = await callRoutes(repositoryRoutes(modules as unknown as RepositoryApiModules), {
      ...{ method: 'POST', target: '/shoal/managers-backup/restore?ListenAddr=0.0.0.0:2377', body },
      headers: { 'content-type': 'application/json', 'content-length': String(body.length) },
    });
    if (reply.status !== 200) throw new Error(String(reply.body));
    return (JSON.parse(String(reply.body)) as RestoredManagersView).BackupID;
  }

  problems(): string[] {
    return exposedBackupProblems({ view: this.api.view, nowMs: 0 }).map(({ summary }) => summary);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.backups[Symbol.asyncDispose]();
    await this.api[Symbol.asyncDispose]();
  }
}
