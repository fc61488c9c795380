import { chmodSync, existsSync, renameSync, writeFileSync } from 'node:fs';
import { readFile, statfs } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { maybeParseJson } from '#proto/base/json.ts';
import type { ServiceId, TaskId } from '#proto/types/ids.ts';
import { SERVICE_ID_LABEL, TASK_LABEL } from '#proto/types/specs.ts';
import type { Container } from '../../../core/containers/container.ts';
import { nodeFolderIn } from '../../../core/containers/node-folder.ts';
import type { NodeFolder } from '../../../core/engine.ts';
import { cgroupOf } from '../../../core/execs/usage.ts';
import { removeFile, replaceFile } from '../../../core/linux/files/durable.ts';
import { maybeReadText } from '../../../core/linux/files/maybe-read.ts';
import { pathInRoot } from '../../../core/linux/files/root-path.ts';
import { signalProcess } from '../../../core/linux/processes/process.ts';
import { ProcessFamily } from '../../../core/linux/processes/process-family.ts';
import type { Engine } from '../../../core/open-engine.ts';
import type { VolumeDisk } from '../../disk.ts';
import type { LogSourcesModules } from './log-sources.ts';
import type { SourceRecord } from './plan/record.ts';
import { POSTGRES } from './postgres/postgres.ts';
import type { DatabaseTask } from './server.ts';
import type { SourceRecords } from './source-keeper.ts';
import type { DatabaseDriver, StartProgram } from './task-programs.ts';

/* The sources of logs on a real node. */

/** A second kind of database makes this a choice by `DatabaseLog.kind`. */
const DRIVER: DatabaseDriver = POSTGRES;
const SIGTERM = 15;

export function engineSources(
  engine: Pick<Engine, 'modules' | 'execs'>,
  disk: Pick<VolumeDisk, 'dataPath' | 'containers'>,
): Pick<
  LogSourcesModules,
  'records' | 'tasks' | 'removeSlots' | 'lacksTail' | 'freeBytes' | 'settingFolder'
> {
  return {
    settingFolder,
    records: recordsOn(disk),
    tasks: (volume) =>
      disk
        .containers(volume)
        .flatMap(
          ({ id, taskId, isRunning }) => (taskId && isRunning && engine.modules.containers.get(id)) || [],
        )
        .map((container) => taskOf(engine, container)),
    removeSlots: (volume, dataSubpath) => DRIVER.removeSlots(disk.dataPath(volume), dataSubpath),
    async lacksTail({ logPlace }, tail) {
      const directory = logPlace && pathInRoot(disk.dataPath(logPlace.volume), logPlace.subpath);
      // Without the directory, the volume has another database or none, which breaks the chain.
      return directory !== undefined && existsSync(directory) && (await DRIVER.lacksTail(directory, tail));
    },
    freeBytes: (volume) => statfs(disk.dataPath(volume)).then(({ bavail, bsize }) => bavail * bsize),
  };
}

/** Returns the directory with the setting, for a task that starts. It is no part of a volume, so no copy of the data ever waits. */
function settingFolder(waitsFor: () => string | undefined): NodeFolder {
  return { destination: DRIVER.setting.directory, fill: (folder) => writeSetting(folder, waitsFor()) };
}

function writeSetting(folder: string, chainId: string | undefined): void {
  const [path, text] = [join(folder, DRIVER.setting.name), DRIVER.setting.textOf(chainId)];
  if (maybeReadText(path) === text) return;
  writeFileSync(`${path}.new`, text);
  chmodSync(`${path}.new`, 0o644);
  renameSync(`${path}.new`, path);
}

function recordsOn(disk: Pick<VolumeDisk, 'dataPath'>): SourceRecords {
  const pathOf = (volume: string): string => join(dirname(disk.dataPath(volume)), 'log-source.json');
  return {
    has: (volume) => existsSync(pathOf(volume)),
    // A damaged record must not keep the server from starting. The row has its term and its setup, too.
    read: async (volume) =>
      existsSync(pathOf(volume))
        ? (maybeParseJson(await readFile(pathOf(volume), 'utf8')) as SourceRecord | undefined)
        : undefined,
    write: (volume, record) => replaceFile(pathOf(volume), `${JSON.stringify(record)}\n`),
    remove: (volume) => removeFile(pathOf(volume)),
  };
}

function taskOf(engine: Pick<Engine, 'modules' | 'execs'>, container: Container): DatabaseTask {
  const { config, mounts } = container.spec;
  const folder = nodeFolderIn(engine.modules.runtime.bundle(container.id));
  const start = programsIn(engine, container);
  return {
    taskId: config.Labels?.[TASK_LABEL] as TaskId,
    serviceId: config.Labels?.[SERVICE_ID_LABEL] as ServiceId,
    isRunning: container.hasProcess,
    hasSetting: existsSync(folder),
    mounts: mounts.map(({ destination, type, name, subpath }) => ({
      destination,
      ...(type === 'volume' && { volume: name, subpath }),
    })),
    pauses: () =>
      container.suspensions > 0 || container.run.status === 'paused' ? undefined : container.timesSuspended,
    setWaiting(chainId) {
      if (existsSync(folder)) writeSetting(folder, chainId);
    },
    reload: (signal) => DRIVER.reload(start, signal),
    connect: (chainId, signal) => DRIVER.connect(start, chainId, signal),
  };
}

function programsIn(
  { modules, execs }: Pick<Engine, 'modules' | 'execs'>,
  container: Container,
): StartProgram {
  return async (cmd, { user = '', env = [] }, signal) => {
    // The mark keeps the command out of the events that users see.
    const { mark } = new ProcessFamily({ ...modules, group: cgroupOf(modules, container) });
    const streams = { attachStdin: true, attachStdout: true, attachStderr: true };
    const exec = execs.create(container.id, { cmd, user, env, mark, ...streams });
    const { stdin, stdout, stderr, exit, process: shell } = await execs.start(exec, signal);
    if (!stdin || !stdout || !stderr) throw new Error(`${cmd[0]} has no standard streams`);
    const givenUp = Promise.withResolvers<number>();
    const kill = (): void => {
      if (shell && exec.exitCode === undefined) signalProcess(shell, SIGTERM);
      for (const stream of [stdin, stdout, stderr]) stream.destroy();
      givenUp.resolve(128 + SIGTERM);
    };
    if (signal.aborted) kill();
    signal.addEventListener('abort', kill, { once: true });
    const forget = (): void => signal.removeEventListener('abort', kill);
    exit.then(forget, forget);
    return { stdin, stdout, stderr, exit: Promise.race([exit, givenUp.promise]) };
  };
}
