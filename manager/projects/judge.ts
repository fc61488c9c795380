import { refused, ShoalError } from '#proto/base/errors.ts';
import { mayTake } from '#proto/http/access.ts';
import { projectOf, projectOfName } from '#proto/types/access/owners.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import type { Network, SecretOrConfig, Service, Task } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { isOneOff } from '#proto/types/settings/read.ts';
import { networkIdsOf, type ServiceSpec } from '#proto/types/specs.ts';
import { findByNames } from '#proto/types/stacks.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { checkAddressing } from '../allocator/networks.ts';
import { checkReplicas } from '../control/service-checks.ts';
import { standaloneAttachments } from '../orchestrator/attachments.ts';
import { placementViolations } from '../orchestrator/policy/placement.ts';
import type { Subject, Violation } from '../orchestrator/policy/rules.ts';
import {
  networkViolations,
  refuseViolations,
  secretOrConfigViolations,
  serviceViolations,
  volumeViolations,
} from '../orchestrator/policy/violations.ts';
import { routeFileIdsOf } from '../orchestrator/routes/files.ts';
import { secretAndConfigIdsOf, versionOf } from '../orchestrator/secret-versions.ts';
import { leavingServices, servicesOfStack, stackOf } from '../orchestrator/stacks.ts';
import type { TableName } from '../store/schema.ts';
import type { RowEvent, StoreEvent } from '../store/view.ts';
import { Addresses } from './addresses.ts';
import type { Claims } from './claims.ts';
import { isReservedByOthers, nameIsTaken, type RowKind, specsIn } from './names.ts';
import { checkLifetime, checkQuota } from './quota.ts';
import { foreignLabels, foreignMounts, isOfSwarm, namedReferencesOf } from './references.ts';

/*
 * Judges the rows that a transaction of a caller who is not an administrator leaves behind. The request was checked against the
 * caller's own objects; what depends on those of others is checked here, with messages that do not name them.
 */

type Judge<Table extends TableName> = (claims: Claims, event: RowEvent<Table>) => void;

/** A new table does not compile until it is listed. */
const JUDGES: { readonly [Table in TableName]: Judge<Table> } = {
  service: judgeService,
  revision: (claims, { row, previous }) => judgePartOfService(claims, row ?? previous),
  task: (claims, { row, previous }) => judgePartOfService(claims, row ?? previous),
  network: judgeNetwork,
  secret: (claims, event) => judgeSecretOrConfig(claims, 'secret', event),
  config: (claims, event) => judgeSecretOrConfig(claims, 'config', event),
  volume: judgeVolume,
  deployment: judgeDeployment,
  stack: judgeStack,
  restoreTest: judgeRestoreTest,
  // A request only asks for the renewal of a host that its caller sees. It puts nothing of its own into these rows.
  certificate: () => undefined,
  issuer: () => undefined,
  cluster: refuse,
  node: refuse,
  attachment: refuse,
  project: refuse,
  owner: refuse,
  ssoProvider: refuse,
  trustRule: refuse,
  spentToken: refuse,
  hostname: refuse,
  memoryEstimate: refuse,
  addressList: refuse,
  dnsName: refuse,
  accessPort: refuse,
  user: refuse,
  credential: refuse,
  alert: refuse,
  alertReceiver: refuse,
  alertSilence: refuse,
};

/** Throws FORBIDDEN or CONFLICT unless the caller may make all these changes. */
export function judge(claims: Claims, events: readonly StoreEvent[]): void {
  for (const event of events) (JUDGES[event.table] as Judge<TableName>)(claims, event);
}

/** Returns why a stored service is read-only for its project: only an administrator can have given it these settings. */
export function whyReadOnly(subject: Subject, spec: ServiceSpec): Violation[] {
  const ofSwarm = isOfSwarm(subject.view, 'service', spec.name) ? [OF_SWARM] : [];
  return [...serviceViolations(subject, spec), ...foreignMounts(subject, spec), ...ofSwarm];
}

const OF_SWARM: Violation = { field: '', found: "a name that the swarm's settings use" };

function refuse(_claims: Claims, { table }: { readonly table: TableName }): never {
  throw new ShoalError('FORBIDDEN', `only an administrator can change the table ${table}`);
}

/** Throws FORBIDDEN unless the caller may deploy in the project. */
function subjectIn({ caller, draft }: Claims, project: string, object: string): Subject {
  if (mayTake(caller, 'deploy', project)) return { view: draft, project, caller };
  const where = mayTake(caller, 'view', project) ? `project ${project}` : 'another project';
  throw new ShoalError(
    'FORBIDDEN',
    `${object} belongs to ${where}, where ${caller.name} lacks the right "deploy". An administrator can grant the role deployer`,
  );
}

function judgePartOfService(claims: Claims, row: Pick<Task, 'serviceId'> | undefined): void {
  const service =
    row && (claims.draft.services.get(row.serviceId) ?? claims.before.services.get(row.serviceId));
  if (service !== undefined) subjectIn(claims, projectOf(claims.draft, 'service', service), 'the service');
}

function judgeService(claims: Claims, { row, previous }: RowEvent<'service'>): void {
  if (previous !== undefined) checkStored(claims, previous);
  if (row === undefined || row.pendingDelete) return;
  // A member's first write takes the tasks off managers, also if the spec stays the same.
  if (sameValue(row.spec, previous?.spec) && row.isConfined === previous?.isConfined) return;
  const subject = subjectIn(claims, projectOf(claims.draft, 'service', row), `service ${row.spec.name}`);
  checkSpecs(claims, subject, [row.spec], specsOf(claims.draft, subject.project));
}

function checkStored(claims: Claims, service: Service): void {
  const { name } = service.spec;
  const subject = subjectIn(claims, projectOf(claims.before, 'service', service), `service ${name}`);
  const violations = whyReadOnly({ ...subject, view: claims.before }, service.spec);
  refuseViolations(subject.project, `service ${name}, as it is now`, violations);
}

function judgeDeployment(claims: Claims, { row, previous }: RowEvent<'deployment'>): void {
  const { before, draft } = claims;
  const { stack } = (row ?? previous) as Deployment;
  const subject = subjectIn(claims, projectOfName(draft, 'stack', stack), `stack ${stack}`);
  if (row?.status.abortRequested && !previous?.status.abortRequested) checkGoingBack(claims, subject, row);
  if (row === undefined || sameValue(row.spec, previous?.spec)) return;
  const { services, replaces } = row.spec;
  // If it fails, it also undoes the deployments that it has replaced.
  if (replaces)
    for (const other of before.deployments.unfinishedOf(stack)) checkGoingBack(claims, subject, other);
  const present = services.flatMap(({ name }) => before.services.byName(name) ?? []);
  for (const service of present)
    if (stackOf(service) !== stack || projectOf(before, 'service', service) !== subject.project)
      throw nameIsTaken('service', service.spec.name);
  const replaced = [...present, ...leavingServices(before, row)];
  for (const service of replaced) checkStored(claims, service);
  const gone = new Set(replaced.map(({ spec }) => spec));
  const after = specsOf(draft, subject.project).filter((spec) => !gone.has(spec));
  checkSpecs(claims, subject, services, [...after, ...services]);
}

/** A check runs the caller's command with the secrets and data of the stack's services. */
function judgeRestoreTest(claims: Claims, { id }: RowEvent<'restoreTest'>): void {
  subjectIn(claims, projectOfName(claims.before, 'stack', id), `stack ${id}`);
  for (const service of servicesOfStack(claims.before, id)) checkStored(claims, service);
}

function judgeStack(claims: Claims, { id, row, previous }: RowEvent<'stack'>): void {
  const subject = subjectIn(claims, projectOfName(claims.draft, 'stack', id), `stack ${id}`);
  const stays = servicesOfStack(claims.draft, id).length > 0;
  if (row?.expiry !== undefined || (previous?.expiry !== undefined && stays)) checkLifetime(subject, id);
}

/** An administrator's deployment may have given a service more than the project may have, or taken that away. */
function checkGoingBack(claims: Claims, subject: Subject, { status }: Deployment): void {
  for (const { serviceId, before } of status.changed) {
    const service = claims.before.services.get(serviceId);
    if (service !== undefined) checkStored(claims, service);
    if (before !== undefined)
      refuseViolations(subject.project, `service ${before.name}, as it was`, whyReadOnly(subject, before));
  }
}

function specsOf(view: Subject['view'], project: string): ServiceSpec[] {
  return specsIn(view).flatMap((each) => (each.project === project ? [each.spec] : []));
}

/** `after` are all specs of the project after the transaction. */
function checkSpecs(
  claims: Claims,
  subject: Subject,
  specs: readonly ServiceSpec[],
  after: readonly ServiceSpec[],
): void {
  const { before } = claims;
  const { project } = subject;
  for (const spec of specs) {
    const stored = before.services.byName(spec.name);
    if (stored === undefined) checkNewName(claims, project, 'service', spec.name);
    if (stored === undefined && !isOneOff(spec)) checkLifetime(subject, stackOf({ spec }));
    refuseViolations(project, `service ${spec.name}`, [
      ...whyReadOnly(subject, spec),
      ...placementViolations(subject, spec),
      ...foreignLabels(subject, spec, specs),
    ]);
    checkReplicas(before.services.all(), spec, stored?.id);
  }
  new Addresses(before, claims.specs, project).check(specs);
  checkQuota(subject.view, project, { before: specsOf(before, project), after });
}

/** Refuses a name that a stack of another project reserves, or by which the labels of its services would find the new object. */
function checkNewName({ before, stacks, specs }: Claims, project: string, kind: RowKind, name: string): void {
  const captures = (spec: ServiceSpec): boolean =>
    namedReferencesOf(spec).some(({ kind: wanted, fullNames }) => {
      const preferred = fullNames.slice(0, fullNames.indexOf(name));
      return (
        wanted === kind && fullNames.includes(name) && !findByNames<unknown>(before[`${kind}s`], preferred)
      );
    });
  const isWanted = specs.some(
    (each) =>
      each.project !== project && ((kind === 'service' && each.spec.name === name) || captures(each.spec)),
  );
  const isGranted =
    kind === 'network' &&
    [...before.projects.all()].some(
      ({ id, exceptions }) => id !== project && exceptions.includes(`network=${name}`),
    );
  if (isWanted || isGranted || isReservedByOthers(stacks, name, project)) throw nameIsTaken(kind, name);
}

function judgeNetwork(claims: Claims, { row, previous }: RowEvent<'network'>): void {
  const { before, draft } = claims;
  const network = (row ?? previous) as Network;
  const { id, spec } = network;
  const object = `network ${spec.name}`;
  const subject = subjectIn(claims, projectOf(draft, 'network', network), object);
  const isRemoved = row === undefined || row.pendingDelete;
  if (!isRemoved || spec.ingress) refuseViolations(subject.project, object, networkViolations(subject, spec));
  if (isRemoved) {
    const isAttached = standaloneAttachments(before).some(({ networkId }) => networkId === id);
    if (isAttached || isUsedByOthers(claims, subject, ({ task }) => networkIdsOf(task).includes(id)))
      throw inUse(object);
  }
  if (previous !== undefined) return;
  checkNewName(claims, subject.project, 'network', spec.name);
  try {
    checkAddressing(before, spec);
  } catch (cause) {
    throw new ShoalError(
      'CONFLICT',
      `the subnet of ${object} is in use outside the project: choose another, or leave it out`,
      { cause },
    );
  }
}

function judgeSecretOrConfig(
  claims: Claims,
  kind: 'secret' | 'config',
  { row, previous }: RowEvent<'secret' | 'config'>,
): void {
  const { before, draft } = claims;
  const file = (row ?? previous) as SecretOrConfig;
  const object = `${kind} ${file.spec.name}`;
  const subject = subjectIn(claims, projectOf(draft, kind, file), object);
  const namesOf = (each?: SecretOrConfig): string[] =>
    each ? [each.spec.name, versionOf(each.spec) ?? each.spec.name] : [];
  const isSwarms = [...namesOf(row), ...namesOf(previous)].some((name) => isOfSwarm(before, kind, name));
  const violations = row === undefined ? [] : secretOrConfigViolations(subject, kind, row.spec);
  refuseViolations(subject.project, object, [...violations, ...(isSwarms ? [OF_SWARM] : [])]);
  for (const name of new Set(namesOf(row)))
    if (before[`${kind}s`].byName(name) === undefined) checkNewName(claims, subject.project, kind, name);
  const uses = (spec: ServiceSpec): boolean =>
    [...secretAndConfigIdsOf(spec.task), ...routeFileIdsOf(before, spec)].includes(file.id);
  if (row === undefined && isUsedByOthers(claims, subject, uses)) throw inUse(object);
}

/** A shorter start of an id could be guessed, and backups are found by the volume's name, which others may have had before. */
const BACKUP_ID_CHARS_MIN = 8;

function judgeVolume(claims: Claims, { row, previous }: RowEvent<'volume'>): void {
  const { before, draft, caller } = claims;
  const volume = (row ?? previous) as Volume;
  const object = `volume ${volume.id}`;
  const project = projectOfName(draft, 'volume', volume.id);
  const from = volume.operation?.restoreFrom;
  if (from !== undefined) {
    const source = projectOfName(before, 'volume', from.volume);
    const row = mayTake(caller, 'deploy', source) ? before.volumes.get(from.volume) : undefined;
    if (row === undefined)
      throw new ShoalError(
        'NOT_FOUND',
        `volume ${from.volume} not found: only an administrator can restore a removed volume`,
      );
    if (source !== project) throw nameIsTaken('volume', volume.id);
    if (
      from.backupId === undefined
        ? (from.asidePath ?? row.lastBackup) === undefined
        : from.backupId.length < BACKUP_ID_CHARS_MIN
    )
      throw new ShoalError(
        'FORBIDDEN',
        `name the backup by an id that "shoal volume backups ${row.id}" lists. Only an administrator can restore others`,
      );
  }
  const subject = subjectIn(claims, project, object);
  refuseViolations(project, object, volumeViolations(subject, volume));
  const users = volume.users.flatMap(({ serviceId }) => before.services.get(serviceId) ?? []);
  if (users.some((user) => projectOf(before, 'service', user) !== project)) throw inUse(object);
}

function isUsedByOthers(
  { specs }: Claims,
  { project }: Subject,
  uses: (spec: ServiceSpec) => boolean,
): boolean {
  return specs.some((each) => each.project !== project && uses(each.spec));
}

function inUse(object: string): ShoalError {
  return refused(`${object} is in use outside the project: ask an administrator`);
}
