import type { StackDanger, StackProblem } from '#proto/api/stacks.ts';
import { asWarning, Findings, type StackWarning } from '#proto/text/deployment-problems.ts';
import type { DeploymentSpec } from '#proto/types/deployment.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import type { LoopbackPort } from '#proto/types/settings/loopback-ports.ts';
import { bindingOf } from '#proto/types/settings/loopback-ports.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { PortConfig, ServiceSpec } from '#proto/types/specs.ts';
import { PortBook } from '../../allocator/ports.ts';
import { addressShortages } from '../../allocator/shortages.ts';
import { checkDatabases } from '../../control/databases/checks.ts';
import type { CreationContext } from '../../control/networks.ts';
import { checkNodePorts } from '../../control/preparation/node-ports.ts';
import { withPlaces } from '../../control/preparation/places/prepare.ts';
import { prepareStarts } from '../../control/preparation/starts.ts';
import { stackRouteProblems } from '../../control/routes/checks.ts';
import { checkReplicas } from '../../control/service-checks.ts';
import { checkIngress } from '../../control/service-networks.ts';
import type { Change } from '../../store/changes.ts';
import type { Draft } from '../../store/view.ts';
import { mustMakeWay } from '../plan/conflicts.ts';
import { withBackups } from './backups.ts';
import { prepareExpiry } from './expiry.ts';
import { withFirstStartSpared } from './lifecycle.ts';
import { checkStackRules } from './network-rules.ts';
import { prepareNetworks } from './networks.ts';
import { asPreview } from './preview.ts';
import { ownerOf, type StackRequest } from './request.ts';
import { withOrderByRoom } from './reservations.ts';
import { withRoleLabel } from './roles.ts';
import { prepareVersions } from './secrets-and-configs.ts';
import { checkDependencies, prepareServices, warnOfJoiners } from './services.ts';
import { keepLabelsSetByHand } from './set-by-hand.ts';
import type { StackDraft } from './stack-draft.ts';
import { checkUnsetVariables } from './unset-variables.ts';
import { checkVolumes } from './volumes.ts';

/** A deployment's row has these specs, and those to go back to. Both must fit into one log entry. */
const SPECS_KIB_MAX = 700;

/** A deployment that is not stored yet. */
export interface PreparedStack {
  readonly stack: string;
  /** With `problems`, it has only the parts that are valid. */
  readonly spec: DeploymentSpec;
  /** The networks, secrets and configs to write with the deployment, and the stack's row. */
  readonly changes: readonly Change[];
  readonly problems?: readonly StackProblem[];
  readonly warnings?: readonly StackWarning[];
  /** Losses of data that the specs alone do not show. */
  readonly dangers?: readonly StackDanger[];
  readonly accepted?: readonly string[] | undefined;
  readonly movedTags?: readonly string[] | undefined;
}

/** Checks a request against the cluster, and turns it into a deployment. Changes only `view`. */
export function prepareStack(view: Draft, request: StackRequest, context: CreationContext): PreparedStack {
  const { stack, settings } = request;
  const findings = new Findings(stack);
  const draft: StackDraft = { ...context, stack, view, changes: [], findings };
  prepareExpiry(draft, request);
  const networks = prepareNetworks(draft, request.networks);
  const secret = prepareVersions(draft, 'secret', request.secrets);
  const config = prepareVersions(draft, 'config', request.configs);
  const wanted = prepareServices(draft, request, { secret: secret.used, config: config.used });
  const { services: storable, dangers } = prepareStarts(draft, request, wanted);
  const staying = stayingServices(view, request);
  const placed = withPlaces(draft, asPreview(draft, request, storable), staying, request);
  const { services: labelled, keptLabels } = keepLabelsSetByHand(draft, placed);
  const services = labelled.map((each) =>
    withFirstStartSpared(draft, withRoleLabel(request, withOrderByRoom(draft, request, each))),
  );
  checkUnsetVariables(draft, request, services);
  checkDependencies(draft, request, staying);
  checkStackRules(draft, request, staying);
  warnOfJoiners(draft, services);
  checkPorts(draft, request.services, staying);
  checkNodePorts(draft, request);
  checkAddresses(draft, services, staying);
  checkVolumes(draft, request, staying);
  checkStackDatabases(draft, services, staying);
  checkSizes(draft, services, staying);
  // A service that was left out for a problem must not look as if it had left the file.
  const keepsOthers =
    settings.keepsOthers || services.length < request.services.length || request.undecoded.length > 0;
  const inactive = keepsOthers ? [] : staying.filter((each) => ownerOf(each.spec) === stack);
  const spec = {
    ...settings,
    keepsOthers,
    ...(inactive.length > 0 && { inactive: inactive.map((each) => each.spec.name) }),
    services,
    ...(keptLabels && { keptLabels }),
    networks,
    networkSpecs: networks.flatMap((id) => view.networks.get(id)?.spec ?? []),
    secrets: secret.ids,
    configs: config.ids,
  };
  // A service that was left out would seem to keep its routes, or to be missing for the routes of others.
  if (services.length === request.services.length && request.undecoded.length === 0)
    for (const problem of stackRouteProblems(view, { stack, spec }, context.nowMs))
      findings.add(problem, problem.message);
  return {
    stack,
    spec: withBackups(draft, request, spec),
    changes: draft.changes,
    problems: [...request.problems, ...findings.problems],
    warnings: [...request.warnings, ...findings.warnings],
    dangers,
    accepted: request.accepted,
    movedTags: request.movedTags,
  };
}

/** Returns the services of the cluster that the deployment neither changes nor removes. */
function stayingServices(view: Draft, { stack, services, settings, inactive }: StackRequest): Service[] {
  const names = new Set(services.map(({ name }) => name));
  const isKept = (name: string): boolean =>
    !names.has(name) && (settings.keepsOthers || inactive?.includes(name) === true);
  return [...view.services.all()].filter(
    ({ spec, pendingDelete }) => !pendingDelete && (ownerOf(spec) !== stack || isKept(spec.name)),
  );
}

function checkStackDatabases(
  { view, findings }: StackDraft,
  specs: readonly ServiceSpec[],
  staying: readonly Service[],
): void {
  const all = () => [...specs.map((spec) => ({ ...view.services.byName(spec.name), spec })), ...staying];
  for (const spec of specs)
    findings.attempt({ service: spec.name, key: 'volumes' }, () => checkDatabases(view, spec, all));
}

function checkSizes(
  { view, findings }: StackDraft,
  specs: readonly ServiceSpec[],
  staying: readonly Service[],
): void {
  const counted: Pick<Service, 'id' | 'spec'>[] = [...staying];
  for (const spec of specs) {
    const present = view.services.byName(spec.name);
    const all = present === undefined ? counted : [...counted, present];
    findings.attempt({ service: spec.name, key: 'deploy.replicas' }, () =>
      checkReplicas(all, spec, present?.id),
    );
    counted.push({ id: spec.name as ServiceId, spec });
  }
  const kib = Math.ceil(Buffer.byteLength(JSON.stringify(specs)) / 1024);
  if (kib > SPECS_KIB_MAX)
    findings.add(
      { key: 'services' },
      `the services have ${kib} KiB of settings, and a stack can have ${SPECS_KIB_MAX} KiB: move large values to configs, or split the stack`,
    );
}

/** A service that has left the stack keeps its addresses until the end of the deployment, unless it is in the way. */
function checkAddresses(
  { view, findings }: StackDraft,
  specs: readonly ServiceSpec[],
  staying: readonly Service[],
): void {
  const kept = new Set([...specs, ...staying.map(({ spec }) => spec)].map(({ name }) => name));
  const removed = [...view.services.all()].filter(
    (service) => !kept.has(service.spec.name) && specs.some((spec) => mustMakeWay(view, service, spec)),
  );
  for (const { service, message } of addressShortages(view, specs, removed))
    findings.add({ service }, message);
}

/** A range of ports can conflict thousands of times. */
const PORTS_NAMED_MAX = 5;

/**
 * Finds ports that another service publishes: one that stays, one of this stack, or one that an unfinished deployment of
 * another stack is about to write.
 */
function checkPorts(
  { view, stack, findings }: StackDraft,
  specs: readonly ServiceSpec[],
  staying: readonly Service[],
): void {
  const book = new PortBook();
  const record = (spec: ServiceSpec, allocated: readonly PortConfig[] = []): void =>
    book.record({ id: spec.name as ServiceId, spec }, [...(spec.endpoint?.ports ?? []), ...allocated]);
  for (const { spec, endpoint } of staying) record(spec, endpoint?.ports);
  for (const other of view.deployments.unfinished.all())
    if (other.stack !== stack) for (const spec of other.spec.services) record(spec);
  for (const spec of specs) {
    const place = { service: spec.name, key: 'ports' };
    const ports = spec.endpoint?.ports ?? [];
    const conflicts = ports.flatMap((port) => {
      const holder = port.publishedPort ? book.holderAgainst(port, port.publishedPort) : undefined;
      return holder === undefined ? [] : [conflictText(port, holder.service.spec)];
    });
    for (const conflict of conflicts.slice(0, PORTS_NAMED_MAX)) findings.add(place, conflict);
    findings.attempt(place, () => checkIngress(view, ports));
    record(spec);
  }
  const warnings = loopbackWarnings(book, specs, [...staying.map(({ spec }) => spec), ...specs]);
  for (const { Message, Level } of warnings.slice(0, PORTS_NAMED_MAX)) findings.warn({}, Message, Level);
}

/** Loopback ports are never refused: services may have the same one on different nodes, and each node decides. */
function loopbackWarnings(
  book: PortBook,
  specs: readonly ServiceSpec[],
  all: readonly ServiceSpec[],
): StackWarning[] {
  const claims = all.flatMap((spec) =>
    (settingsOf(spec).loopbackPorts ?? []).map((port) => ({ spec, port })),
  );
  const byBinding = Map.groupBy(claims, ({ port }) => bindingOf(port));
  const warningsOf = (spec: ServiceSpec, port: LoopbackPort): StackWarning[] => {
    const subject = `service ${spec.name}: ${bindingOf(port)}`;
    const holder = book.holderAgainst({ ...port, publishMode: 'host' }, port.publishedPort)?.service.spec;
    if (holder !== undefined)
      return [
        {
          Level: 'broken',
          Message: `${subject} is not published, because service ${holder.name} has that port on all addresses: choose another port`,
        },
      ];
    const other = byBinding.get(bindingOf(port))?.find((claim) => claim.spec !== spec)?.spec;
    return other === undefined
      ? []
      : [
          asWarning(
            `${subject} is also a port of service ${other.name}, so each gets it only on the nodes of its own tasks, and the older one where both run`,
          ),
        ];
  };
  return claims.flatMap(({ spec, port }) => (specs.includes(spec) ? warningsOf(spec, port) : []));
}

function conflictText({ publishedPort, protocol }: PortConfig, holder: ServiceSpec): string {
  const stack = ownerOf(holder);
  const owner = stack === undefined ? '' : ` of stack ${stack}`;
  return `port ${publishedPort}/${protocol} is already published by service ${holder.name}${owner}: choose another port`;
}

/** Returns the change of the stack's expiry, which also a deployment without other changes makes. */
export function expiryChangeOf({ changes }: PreparedStack): Change | undefined {
  return changes.find(
    (change) => change.kind === 'putStack' || (change.kind === 'delete' && change.table === 'stack'),
  );
}
