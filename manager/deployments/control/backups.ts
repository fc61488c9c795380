import type { DeploymentSpec } from '#proto/types/deployment.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import { whyNoRepository } from '../../orchestrator/volumes/operations/begin.ts';
import { unsavedHostFolders } from '../../orchestrator/volumes/recovery.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import { dataOfStack, needsBackup } from '../plan/backups.ts';
import { Members } from '../plan/members.ts';
import type { StackRequest } from './request.ts';
import type { StackDraft } from './stack-draft.ts';

/** Returns the spec with `backsUp` if the request or a label asks for that. Reports volumes that have no repository. */
export function withBackups(draft: StackDraft, request: StackRequest, spec: DeploymentSpec): DeploymentSpec {
  if (request.preview !== undefined || !(request.backsUp ?? isAskedByLabel(draft, spec))) return spec;
  checkRepositories(draft, spec);
  return { ...spec, backsUp: true };
}

/** Behind an unfinished deployment, it is not known yet which services will change. */
function isAskedByLabel({ view, stack }: StackDraft, spec: DeploymentSpec): boolean {
  if (!spec.services.some((wanted) => settingsOf(wanted).deployBackup)) return false;
  if (view.deployments.unfinishedOf(stack).length > 0) return true;
  const members = new Members(view, { spec, status: { changed: [] } });
  return members.all
    .filter(({ wanted }) => settingsOf(wanted).deployBackup)
    .some(
      (member) =>
        !member.state || members.runsJob(member) || changesTasks(member.state.service, member.wanted),
    );
}

function checkRepositories({ view, stack, findings }: StackDraft, spec: DeploymentSpec): void {
  const all = dataOfStack(view, { stack, spec });
  const saved = all.filter((volume) => needsBackup(view, volume));
  for (const volume of saved.length > 0 ? saved : all) {
    const reason = whyNoRepository(view, volume);
    if (reason === undefined) continue;
    const remedy = `New labels, also ${VOLUME_SETTINGS.backupSchedule.label}=never, count after a deployment with --no-backup`;
    findings.add({ key: 'volumes' }, `volume ${volume.id} cannot be backed up first: ${reason}. ${remedy}`);
  }
  const services = servicesOfStack(view, stack);
  const unfollowed = services.flatMap(({ id }) => view.volumes.byService(id)).filter(({ data }) => !data);
  const volumes = [...all.filter((volume) => !saved.includes(volume)), ...unfollowed];
  const left = new Set([...volumes.map(({ id }) => `volume ${id}`), ...unsavedHostFolders(services)]);
  if (left.size > 0) findings.warn({}, `the backup before the deployment leaves out ${[...left].join(', ')}`);
}
