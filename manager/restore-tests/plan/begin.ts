import type { RestoreWish } from '#proto/api/restores.ts';
import { isoTime } from '#proto/base/duration.ts';
import { refused } from '#proto/base/errors.ts';
import { projectOfName } from '#proto/types/access/owners.ts';
import { DEFAULT_PROJECT } from '#proto/types/access/rights.ts';
import { ENCRYPTED_OPTION } from '#proto/types/encryption.ts';
import { deriveId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import { isJob, networkIdsOf } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { requireLoadable } from '#proto/types/volumes/contents.ts';
import type { BackupOfVolume } from '#proto/types/volumes/moments.ts';
import { volumesOf } from '#proto/types/volumes/moments.ts';
import type { TestRun } from '#proto/types/volumes/restore-test.ts';
import { ISOLATED_LABEL } from '#proto/types/volumes/restore-test.ts';
import type { CreationContext } from '../../control/networks.ts';
import { newNetwork } from '../../control/networks.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import type { OperationContext } from '../../orchestrator/volumes/operations/operation.ts';
import { put, settingsOfVolume } from '../../orchestrator/volumes/operations/operation.ts';
import { beginRestore } from '../../orchestrator/volumes/operations/restores.ts';
import { putOwner } from '../../projects/names.ts';
import type { Change } from '../../store/changes.ts';
import type { Draft } from '../../store/view.ts';
import type { Catalog } from '../../volumes/restores/catalog.ts';
import { volumesOfStack } from '../../volumes/restores/catalog.ts';
import type { Choice } from '../../volumes/restores/choice.ts';
import { chooseBackups } from '../../volumes/restores/choice.ts';
import { type PlannedReplay, replaysFor } from '../../volumes/restores/logs.ts';
import { itemOf } from '../../volumes/restores/plan.ts';
import { checkProject, isConfined } from './deployment.ts';
import { isLeftOut, restoredVolumeOf, temporaryLabelsOf } from './mounts.ts';
import { checkFreeName, copyOfVolume, networkNameOf } from './names.ts';
import type { Loads } from './room.ts';
import { placeBackups } from './room.ts';
import type { Original, Test } from './services.ts';
import { mountedVolumesOf, ownersOf, servicesToStart } from './services.ts';
import { checkSpecsOf, copyOfSpec } from './specs.ts';

/* The stage `planning`: all that can refuse a test is checked before anything is created. */

export interface Survey extends Pick<CreationContext, 'random'>, Pick<OperationContext, 'usage'> {
  readonly catalog: Catalog;
  /** A private copy of the store, on which the temporary stack is tried. */
  readonly draft: Draft;
}

export interface Transition {
  readonly run: TestRun;
  readonly changes: readonly Change[];
}

type Context = Survey & { readonly loads: Loads; readonly nowMs: number };

const WARNINGS_MAX = 20;

/** Creates the network of the temporary stack, and begins the downloads. Throws why the test fails. */
export function beginDownloads(given: Test, context: Context): Transition {
  if (given.run.isKept) checkFreeName(given, given.run.copy);
  const { sets, skipped, replays } = momentOf(given, context.catalog);
  const backups = sets.flatMap((set) => set.backups);
  const momentAtMs = Math.max(
    ...sets.map(({ atMs }) => atMs),
    ...replays.values().map(({ ReplayedAt = '' }) => Date.parse(ReplayedAt)),
  );
  const run: TestRun = {
    ...given.run,
    stage: 'restoring',
    momentAtMs,
    volumes: sets.flatMap(volumesOf).sort(),
  };
  const test = { ...given, run };
  for (const backup of backups) checkDump(test, backup);
  const objects = [...ownerChanges(test), networkChange(test, context)];
  context.draft.apply(...objects);
  const changes = [...objects, ...downloadsOf(test, backups, replays, context)];
  const mounted = run.volumes.filter((name) => mountedVolumesOf(test).includes(name));
  return { run: { ...run, mounted, warnings: warningsOf(test, skipped) }, changes };
}

/** Returns the volumes of a stack that should have a backup. */
export function protectedVolumesOf({ view, stack }: Original): string[] {
  return volumesOfStack(view, stack)
    .filter((row) => row.data?.state !== 'new' && volumeSettingsOf(row).backupSchedule !== 'never')
    .flatMap((row) => (settingsOfVolume(view, row).backupRepository ? row.id : []));
}

/** Returns what a run restores. A test replays all log of its databases. */
function wishOf(Stack: string, { isKept, untilMs }: TestRun): RestoreWish {
  if (!isKept) return { Stack, WholeLog: true };
  return { Stack, ...(untilMs !== undefined && { At: isoTime(untilMs) }) };
}

type Replays = ReadonlyMap<string, PlannedReplay>;

/** The backups of an earlier volume with the same name prove nothing, unless this one was restored from them. */
function momentOf(test: Test, all: Catalog): Choice & { readonly replays: Replays } {
  const { view, stack, run } = test;
  const backups = all.backups.filter(({ id, volume }) => {
    const row = volume && view.volumes.get(volume.name);
    return row && (run.isKept || volume.uid === row.data?.stamp.uid || id === row.lastBackup?.id);
  });
  const [wish, catalog] = [wishOf(stack, run), { ...all, backups }];
  const choice = chooseBackups(view, wish, catalog);
  const missing = protectedVolumesOf(test).filter((name) => choice.missing.includes(name));
  if (missing.length === 0 || run.isKept)
    return { ...choice, replays: replaysFor(view, wish, choice.sets, catalog) };
  throw refused(
    `volume ${missing.join(', ')} has no backup: run "shoal backup now", or give it the label ${VOLUME_SETTINGS.backupSchedule.label}=never`,
  );
}

function checkDump(test: Test, { contents, volume: { name } }: BackupOfVolume): void {
  const { restoreCommand } = volumeSettingsOf(test.view.volumes.get(name));
  if (restoreCommand && ownersOf(test, [name]).length === 0)
    throw refused(`no service could load the dump of volume ${name}: mount it in one that keeps running`);
  requireLoadable(name, contents, test.view.volumes.get(name)?.labels);
}

function ownerChanges({ view, stack, run }: Test): Change[] {
  const project = projectOfName(view, 'stack', stack);
  return project === DEFAULT_PROJECT ? [] : [putOwner('stack', run.copy, project)];
}

function networkChange(test: Test, context: CreationContext): Change {
  const { view, stack, run } = test;
  const isEncrypted = servicesOfStack(view, stack)
    .flatMap(({ spec }) => networkIdsOf(spec.task))
    .some((id) => view.networks.get(id)?.encryption);
  const spec = {
    name: networkNameOf(test),
    labels: { [STACK_LABEL]: run.copy, [ISOLATED_LABEL]: 'true' },
    internal: true,
    ...(isEncrypted && { options: { [ENCRYPTED_OPTION]: '' } }),
  };
  return { kind: 'putNetwork', network: newNetwork(view, spec, context) };
}

function downloadsOf(
  test: Test,
  backups: readonly BackupOfVolume[],
  replays: Replays,
  context: Context,
): Change[] {
  const { draft } = context;
  const tried = { ...test, ...context, view: draft };
  const specs = servicesToStart(tried).map((service) => copyOfSpec(tried, service));
  checkProject(test, [...specs, ...checkSpecsOf(tried)]);
  for (const spec of specs)
    draft.apply({
      kind: 'putService',
      service: { id: deriveId(spec.name), spec, isConfined: isConfined(test) },
    });
  return [...placeBackups(tried, backups)].flatMap(([nodeId, own]) => {
    const items = own.map(({ id, volume: { name } }) =>
      itemOf({ Name: name, BackupID: id, As: copyOfVolume(test, name), ...replays.get(name) }),
    );
    return beginRestore(test.view, { items, nodeId }, context).changes.map(({ volume }) =>
      put({ ...volume, labels: temporaryLabelsOf(test), createdBy: test.run.copy }),
    );
  });
}

function warningsOf(test: Test, skipped: Choice['skipped']): string[] {
  const mounted = mountedVolumesOf(test);
  const servers = servicesOfStack(test.view, test.stack).filter(({ spec }) => !isJob(spec.mode));
  const warnings = [
    ...skipped.flatMap(volumesOf).map((name) => `volume ${name} has a newer backup, which fits no others`),
    ...test.run.volumes
      .filter((name) => !mounted.includes(name))
      .map((name) => `volume ${name} is only downloaded, because no started task mounts it`),
    ...servers.flatMap((service) => mountWarningsOf(test, service)),
  ];
  return [...new Set(warnings)].slice(0, WARNINGS_MAX);
}

function mountWarningsOf(test: Test, service: Service): string[] {
  const { name, task } = service.spec;
  return (task.container.mounts ?? []).flatMap((mount) => {
    if (isLeftOut(test, mount)) return `the mount of ${mount.source} in service ${name} is left out`;
    const isEmpty = mount.type === 'volume' && mount.source && !restoredVolumeOf(test, service, mount);
    return isEmpty ? `volume ${mount.source} gets no backups, so its data is not tested` : [];
  });
}
