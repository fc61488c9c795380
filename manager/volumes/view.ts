import type {
  CopyView,
  OperationView,
  OutcomeView,
  StandbyView,
  VolumeUserView,
  VolumeView,
} from '#proto/api/volumes.ts';
import { openLossesOf } from '#proto/types/volumes/losses.ts';
import { partAt } from '#proto/types/volumes/parts.ts';
import { PHASES } from '#proto/types/volumes/phases.ts';
import { backupModeOf, checkOf } from '#proto/types/volumes/repository.ts';
import { dataFolderOf, isSameStamp, majorOperationOf } from '#proto/types/volumes/rules.ts';
import type {
  AsideFolder,
  Volume,
  VolumeBackup,
  VolumeCopy,
  VolumeData,
  VolumeOperation,
  VolumeOutcome,
} from '#proto/types/volumes/volume.ts';
import { repositoryView } from '../api/convert/backup-replies.ts';
import { timestamp } from '../api/convert/time.ts';
import { countedUsage } from '../leader/usage-counters.ts';
import { nodeNameOf } from '../orchestrator/slots.ts';
import { coveredUntilMs, losesNoCommit } from '../orchestrator/volumes/database/coverage.ts';
import { whyNotConfirmed } from '../orchestrator/volumes/database/reasons.ts';
import { witnessesOf } from '../orchestrator/volumes/members.ts';
import { lossesTextOf } from '../orchestrator/volumes/missing-backups.ts';
import { awaitsRelocation, obstacleOf } from '../orchestrator/volumes/operations/automatic.ts';
import { nextBackupAtMs } from '../orchestrator/volumes/operations/backup-schedule.ts';
import { whyNotLoaded } from '../orchestrator/volumes/operations/begin.ts';
import { whyLoadWaits } from '../orchestrator/volumes/operations/load-tasks.ts';
import { nodeLossPolicyOf } from '../orchestrator/volumes/operations/lost-nodes.ts';
import {
  majorOutcomesOf,
  outcomeOf,
  settingLabelsOf,
  settingsOfVolume,
} from '../orchestrator/volumes/operations/operation.ts';
import { getsStandby } from '../orchestrator/volumes/operations/standby.ts';
import { isOlderThanStop } from '../orchestrator/volumes/operations/standby-writers.ts';
import { whyStopWaits } from '../orchestrator/volumes/operations/stop.ts';
import { recoveryOf, restorableBackupOf } from '../orchestrator/volumes/recovery.ts';
import { sizeView } from '../orchestrator/volumes/size-view.ts';
import { ownFoldersOf } from '../orchestrator/volumes/users.ts';
import type { StoreView } from '../store/view.ts';
import { wholeOf } from '../store/view.ts';
import { lossView } from './losses.ts';
import { stateOf } from './state.ts';

const RELOCATIONS: readonly VolumeOperation['kind'][] = ['move', 'failover', 'restore', 'reset'];

/** Returns volumes as the API shows them. */
export async function volumeViews(
  view: StoreView,
  volumes: readonly Volume[],
  nowMs: number,
): Promise<VolumeView[]> {
  const waiting = new Set(volumes.filter((volume) => awaitsRelocation(view, volume)));
  // Counting reads every task of the cluster, and is needed only to find a node for a volume that has to leave its own.
  const usage = waiting.size > 0 ? await countedUsage(view) : undefined;
  return volumes.map((volume) => {
    const obstacle = usage && waiting.has(volume) ? obstacleOf(view, volume, { nowMs, usage }) : undefined;
    return { ...volumeView(view, volume, nowMs), ...(obstacle && { CannotMove: obstacle.reason }) };
  });
}

function volumeView(view: StoreView, volume: Volume, nowMs: number): VolumeView {
  const nextBackupMs = nextBackupAtMs(view, volume);
  const { id, labels = {}, data, copies } = volume;
  const lastBackup = restorableBackupOf(view, volume);
  const location = settingsOfVolume(view, volume).backupRepository?.location;
  const { cluster } = wholeOf(view);
  const check = location && (checkOf(cluster, partAt(location, 'volumes')) ?? checkOf(cluster, location));
  const recorded =
    check && volume.lastBackup?.repository === check.repository
      ? [{ volume, backup: volume.lastBackup }]
      : [];
  const operation = majorOperationOf(volume);
  const waits = whyStopWaits(view, volume, nowMs)?.reason ?? whyLoadWaits(view, volume);
  return {
    Name: id,
    ...stateOf(view, volume, nowMs),
    Followed: data !== undefined,
    ...(data && dataView(view, volume, data)),
    Users: userViews(view, volume),
    Labels: labels,
    Settings: settingLabelsOf(view, volume),
    ...(volume.files && {
      Files: Object.fromEntries(volume.files.map((each) => [each.subpath, each.image])),
    }),
    ...(operation && {
      Operation: {
        ...operationView(view, operation),
        ...(waits && { Waits: waits }),
        ...(recurs(view, volume) && { Recurs: true }),
      },
    }),
    Outcomes: majorOutcomesOf(volume).map((outcome) => outcomeView(view, outcome)),
    ...(lastBackup && { LastBackup: backupView(lastBackup) }),
    ...((volume.standby !== undefined || getsStandby(view, volume)) && {
      Standby: standbyView(view, volume),
    }),
    ...(check && { RepositoryCheck: repositoryView(check, lossesTextOf(recorded)) }),
    ...(nextBackupMs !== undefined && { NextBackupAt: timestamp(nextBackupMs) }),
    Copies: copies.flatMap((copy) => copyViews(view, volume, copy)),
    Losses: openLossesOf(volume).map((loss) => lossView(view, volume, loss, nowMs)),
    CreatedAt: timestamp(volume.createdAtMs),
  };
}

function recurs(view: StoreView, { operation, ...idle }: Volume): boolean {
  return operation !== undefined && RELOCATIONS.includes(operation.kind) && awaitsRelocation(view, idle);
}

function userViews(view: StoreView, volume: Volume): VolumeUserView[] {
  const { id, users, data } = volume;
  const ownFolders = ownFoldersOf(view, volume);
  return users.map(({ serviceId, isBound, slot }) => {
    const name = view.services.get(serviceId)?.spec.name ?? serviceId;
    const own = ownFolders.find(({ serviceName }) => serviceName === name);
    const node = own && nodeNameOf(view.nodes, own.nodeId);
    return {
      Service: name,
      ServiceID: serviceId,
      Bound: isBound && data !== undefined,
      ...(slot !== undefined && { Slot: slot }),
      ...(node && {
        Warning: `service ${name} has other data under the name ${id} on ${node}, which does not follow its task and gets no backup. Stop the service, copy that directory into a volume of another name on ${node}, and mount that one`,
      }),
    };
  });
}

function dataView(view: StoreView, volume: Volume, data: VolumeData): Partial<VolumeView> {
  const { nodeId, stamp } = data;
  const notLoaded = whyNotLoaded(view, volume);
  const recovery = recoveryOf(view, volume);
  const isRebuilt = recovery?.verb === 'restore' && witnessesOf(view, volume).length > 0;
  return {
    ...(nodeId && { Node: nodeNameOf(view.nodes, nodeId), NodeID: nodeId }),
    Generation: stamp.generation,
    ...(notLoaded && { NotLoaded: notLoaded }),
    ...sizeView(dataFolderOf(volume)),
    ...(recovery && !isRebuilt && { Recovery: recovery.verb }),
    BackupMode: backupModeOf(settingLabelsOf(view, volume)),
    OnNodeLoss: nodeLossPolicyOf(view, volume).action,
  };
}

function operationView(view: StoreView, operation: VolumeOperation): OperationView {
  const { status, bytesPerSecondMax } = operation;
  return {
    ID: operation.id,
    Kind: operation.kind,
    Step: PHASES[operation.step].stored,
    Node: nodeNameOf(view.nodes, operation.nodeId),
    Reason: operation.reason,
    StartedAt: timestamp(operation.startedAtMs),
    StepStartedAt: timestamp(operation.stepAtMs),
    CopiedBytes: status?.copiedBytes ?? 0,
    TotalBytes: status?.totalBytes ?? 0,
    ...(bytesPerSecondMax !== undefined && { BytesPerSecondMax: bytesPerSecondMax }),
  };
}

function outcomeView(view: StoreView, outcome: VolumeOutcome): OutcomeView {
  return {
    ID: outcome.id,
    Kind: outcome.kind,
    Node: nodeNameOf(view.nodes, outcome.nodeId),
    StartedAt: timestamp(outcome.startedAtMs),
    EndedAt: timestamp(outcome.endedAtMs),
    ...(outcome.error !== undefined && { Error: outcome.error }),
    Failures: outcome.failures,
  };
}

function standbyView(view: StoreView, volume: Volume): StandbyView {
  const { standby, operation } = volume;
  const last = outcomeOf(volume, 'standby');
  const error = last?.failures ? last.error : undefined;
  const unconfirmed = whyNotConfirmed(view, volume);
  return {
    ...(standby && {
      Node: nodeNameOf(view.nodes, standby.nodeId),
      At: timestamp(standby.atMs),
      PauseMs: standby.pauseMs ?? 0,
    }),
    Automatic: Boolean(standby?.isFenced) && unconfirmed === undefined,
    ...(standby && losesNoCommit(volume) && { NoLoss: true }),
    ...(standby &&
      unconfirmed && { LogWarning: unconfirmed, LossSince: timestamp(coveredUntilMs(volume, 0)) }),
    ...(isOlderThanStop(view, volume) && { OlderThanStop: true }),
    ...(operation?.kind === 'standby' && { Operation: operationView(view, operation) }),
    ...(error !== undefined && { Error: error }),
  };
}

function backupView({ id, atMs, sizeBytes, warning }: VolumeBackup): NonNullable<VolumeView['LastBackup']> {
  return {
    ID: id,
    At: timestamp(atMs),
    SizeBytes: sizeBytes,
    ...(warning !== undefined && { Warning: warning }),
  };
}

function copyViews(
  view: StoreView,
  { data, users }: Volume,
  { nodeId, folder, asides }: VolumeCopy,
): CopyView[] {
  const Node = nodeNameOf(view.nodes, nodeId);
  const others = asides.map((aside) => asideView(Node, aside));
  const isData =
    data?.nodeId === nodeId && (data.state === 'found' || isSameStamp(data.stamp, folder?.stamp));
  if (folder === undefined || isData) return others;
  const services = view.tasks.servicesOn(nodeId);
  const isUsed =
    data?.nodeId !== nodeId && users.some((user) => !user.isBound && services.has(user.serviceId));
  const own: CopyView = {
    Kind: data === undefined || isUsed ? 'local' : 'stray',
    Node,
    ...(folder.stamp && { Generation: folder.stamp.generation }),
    ...sizeView(folder),
  };
  return [own, ...others];
}

function asideView(Node: string, { path, generation, sinceMs, untilMs }: AsideFolder): CopyView {
  return {
    Kind: 'aside',
    Node,
    ...(generation > 0 && { Generation: generation }),
    Path: path,
    Since: timestamp(sinceMs),
    ...(untilMs !== undefined && { Until: timestamp(untilMs) }),
  };
}
