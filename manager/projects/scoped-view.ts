import { memoize } from '#proto/base/memoize.ts';
import { type Action, mayTake, seesCommands } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { projectOf, projectOfName } from '#proto/types/access/owners.ts';
import { isOfProject, projectIdOf } from '#proto/types/access/project-id.ts';
import { HIDDEN_CAUSE } from '#proto/types/access/shown-labels.ts';
import { type Alert, withSeenEffects } from '#proto/types/alert.ts';
import { HIDDEN_DETAILS } from '#proto/types/conditions.ts';
import type { Deployment, Stack } from '#proto/types/deployment.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { wildcardOf } from '#proto/types/ingress/certificate.ts';
import type { Network, Revision, SecretOrConfig, Service, Stored } from '#proto/types/objects.ts';
import { isPredefined } from '#proto/types/specs.ts';
import type { RestoreTest } from '#proto/types/volumes/restore-test.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { isWildcard, wantedCertificates } from '../orchestrator/certificates/wanted.ts';
import { isSharedWith } from '../orchestrator/policy/networks.ts';
import { type Draft, type ReadonlyTables, type StoreView, wholeOf } from '../store/view.ts';
import { type Redactions, redactedNode, redactionsOf, withoutKeys } from './redaction.ts';
import { hidden, listOf, namedRowsOf, rowsOf, type Show, type Sight, tasksOf } from './scoped-tables.ts';

/**
 * Returns what a caller sees of a view: the rows of the projects in which it may take the action, without commands,
 * environment and config data where it is only a viewer. Rows are filtered when they are read, so no table is copied.
 */
export function scopedView(view: StoreView, caller: Caller, action: Action): StoreView {
  if (caller.rights.isAdministrator) return view;
  const whole = wholeOf(view);
  const scope = new Scope(whole, caller, action);
  const cache = new Map<() => object, object>();
  const scoped: StoreView = {
    ...ownedTables(whole, scope),
    ...otherTables(whole, scope, () => scoped),
    whole,
    version: whole.version,
    cluster: whole.cluster && withoutKeys(whole.cluster),
    revision(serviceId, specVersion) {
      const row = whole.revision(serviceId, specVersion);
      return row && scope.revision(row);
    },
    revisionsOf: (serviceId) => listOf(whole.revisionsOf(serviceId), scope.revision),
    needOf: (revision) => whole.needOf(revision),
    cached: <T extends object>(make: () => T) => memoize(cache, make)(make) as T,
  };
  return scoped;
}

/** Like `scopedView`. The rows that the draft has written are visible, although they have no owner yet. */
export function scopedDraft(draft: Draft, caller: Caller, action: Action): Draft {
  if (caller.rights.isAdministrator) return draft;
  return { ...scopedView(draft, caller, action), apply: (...changes) => draft.apply(...changes) };
}

type OwnedTable =
  | 'services'
  | 'revisions'
  | 'tasks'
  | 'networks'
  | 'secrets'
  | 'configs'
  | 'volumes'
  | 'deployments'
  | 'stacks';

function ownedTables(view: StoreView, scope: Scope): Pick<ReadonlyTables, OwnedTable> {
  const { services, revisions, volumes, deployments } = view;
  const { service, revision, volume, deployment } = scope;
  return {
    services: namedRowsOf(services, service, {
      withRoutes: rowsOf(services.withRoutes, service),
      joining: rowsOf(services.joining, service),
      withoutEndpoint: () => listOf(services.withoutEndpoint(), service),
    }),
    revisions: rowsOf(revisions, revision, {
      byService: (id: ServiceId) => listOf(revisions.byService(id), revision),
    }),
    tasks: tasksOf(view.tasks, (id) => scope.sightOfService(id)),
    networks: namedRowsOf(view.networks, scope.network),
    secrets: namedRowsOf(view.secrets, scope.secret),
    configs: namedRowsOf(view.configs, scope.config),
    volumes: rowsOf(volumes, volume, {
      byNode: (id: NodeId) => listOf(volumes.byNode(id), volume),
      byService: (id: ServiceId) => listOf(volumes.byService(id), volume),
    }),
    deployments: rowsOf(deployments, deployment, {
      unfinished: rowsOf(deployments.unfinished, deployment),
      byStack: (stack: string) => listOf(deployments.byStack(stack), deployment),
      unfinishedOf: (stack: string) => listOf(deployments.unfinishedOf(stack), deployment),
    }),
    stacks: rowsOf(view.stacks, scope.stack),
  };
}

/** A new table does not compile until it is listed here or above. */
function otherTables(
  view: StoreView,
  scope: Scope,
  scoped: () => StoreView,
): Omit<ReadonlyTables, OwnedTable> {
  return {
    nodes: rowsOf(view.nodes, redactedNode, {
      managers: rowsOf(view.nodes.managers, redactedNode),
      peers: rowsOf(view.nodes.peers, redactedNode),
      withoutMeshIndex: rowsOf(view.nodes.withoutMeshIndex, redactedNode),
    }),
    clusters: rowsOf(view.clusters, withoutKeys),
    // The authorities serve all projects. No reply contains their keys, nor those of certificates.
    issuers: view.issuers,
    certificates: rowsOf(view.certificates, (row) => (servesHostOf(scoped(), row.id) ? row : undefined)),
    projects: rowsOf(view.projects, (row) => (scope.sightOf(row.id) === 'none' ? undefined : row)),
    owners: rowsOf(view.owners, (row) => (scope.sightOf(row.project) === 'none' ? undefined : row), {
      generation: {},
    }),
    attachments: rowsOf(view.attachments, hidden, { byNode: () => [] }),
    ssoProviders: rowsOf(view.ssoProviders, hidden),
    trustRules: rowsOf(view.trustRules, hidden),
    restoreTests: rowsOf(view.restoreTests, scope.restoreTest),
    hostnames: rowsOf(view.hostnames, hidden),
    // No route lists these. A node's free memory, like its free reservations, depends on the tasks of all projects.
    memoryEstimates: view.memoryEstimates,
    addressLists: rowsOf(view.addressLists, hidden),
    dnsNames: rowsOf(view.dnsNames, hidden),
    spentTokens: rowsOf(view.spentTokens, hidden),
    accessPorts: rowsOf(view.accessPorts, hidden),
    users: rowsOf(view.users, hidden),
    credentials: rowsOf(view.credentials, hidden),
    alerts: rowsOf(view.alerts, scope.alert),
    alertReceivers: rowsOf(view.alertReceivers, hidden),
    alertSilences: rowsOf(view.alertSilences, hidden),
  };
}

/** The wildcard of another project may serve a host. */
function servesHostOf(view: StoreView, name: string): boolean {
  const wanted = wantedCertificates(view);
  return wanted.has(name) || (isWildcard(name) && wanted.keys().some((host) => wildcardOf(host) === name));
}

/** The projects of services, for as long as no owner changes. A list would otherwise search the owners twice for each row. */
const projectsOfServices = memoize(new WeakMap<object, WeakMap<Service, string>>(), () => new WeakMap());

/** Decides how much one caller sees of each row. */
class Scope {
  readonly sightOf: (project: string) => Sight;
  readonly #view: StoreView;
  readonly #redacted: Redactions;
  /** The services that were seen so far. Lists read their revisions and tasks next. */
  readonly #seen = new Map<ServiceId, Sight>();

  constructor(view: StoreView, caller: Caller, action: Action) {
    this.#view = view;
    this.#redacted = redactionsOf(view.cluster);
    this.sightOf = memoize(new Map<string, Sight>(), (project): Sight => {
      if (!mayTake(caller, action, project)) return 'none';
      if (seesCommands(caller, project)) return 'all';
      return mayTake(caller, 'logs', project) ? 'logs' : 'redacted';
    });
  }

  sightOfService(id: ServiceId): Sight {
    const known = this.#seen.get(id);
    if (known !== undefined) return known;
    const service = this.#view.services.get(id);
    return service === undefined ? 'none' : this.#sightOfService(service);
  }

  readonly service: Show<Service> = (row) => shown(this.#sightOfService(row), row, this.#redacted.service);

  readonly revision: Show<Revision> = (row) =>
    shown(this.sightOfService(row.serviceId), row, this.#redacted.revision);

  /** No reply contains a secret's data, and routes are checked against it. */
  readonly secret: Show<SecretOrConfig> = (row) =>
    shown(this.#sight(row, projectOf(this.#view, 'secret', row)), row);

  readonly config: Show<SecretOrConfig> = (row) =>
    shown(this.#sight(row, projectOf(this.#view, 'config', row)), row, this.#redacted.config);

  readonly volume: Show<Volume> = (row) =>
    shown(this.#sight(row, projectOfName(this.#view, 'volume', row.id)), row, this.#redacted.volume);

  readonly deployment: Show<Deployment> = (row) => {
    const sight = this.#sight(row, projectOfName(this.#view, 'stack', row.stack));
    return shown(sight, row, sight === 'logs' ? this.#redacted.deploymentWithLog : this.#redacted.deployment);
  };

  readonly stack: Show<Stack> = (row) =>
    shown(this.#sight(row, projectOfName(this.#view, 'stack', row.id)), row);

  readonly restoreTest: Show<RestoreTest> = (row) => {
    const sight = this.#sight(row, projectOfName(this.#view, 'stack', row.id));
    return shown(
      sight,
      row,
      sight === 'logs' ? this.#redacted.restoreTestWithLog : this.#redacted.restoreTest,
    );
  };

  readonly network: Show<Network> = (row) => {
    const isOwn = this.#sight(row, projectOf(this.#view, 'network', row)) !== 'none';
    return isOwn || row.spec.ingress || isPredefined(row.spec) || this.#isShared(row) ? row : undefined;
  };

  /** Alerts of nodes are visible to all, with the effects in the caller's projects. */
  readonly alert: Show<Alert> = (row) => {
    // An alert stays after its end, when another project may have the name.
    const sees = ({ project: name }: { readonly project?: string }): boolean =>
      name === undefined ||
      (this.sightOf(name) !== 'none' && isOfProject(projectIdOf(this.#view, name), name, row.beganAtMs));
    const { type, project } = row.subject;
    if (type === 'receiver' || (type === 'host' && project === undefined) || !sees(row.subject))
      return undefined;
    // The message of a condition can name the objects of any project.
    const ofNode = row.kind === 'node-condition' ? HIDDEN_DETAILS : row.cause;
    const cause = project !== undefined && this.sightOf(project) !== 'all' ? HIDDEN_CAUSE : ofNode;
    return withSeenEffects({ ...row, cause, deliveries: [] }, sees);
  };

  #isShared(network: Network): boolean {
    const view = this.#view;
    return Iterator.from(view.projects.all()).some(
      ({ id: project }) => this.sightOf(project) !== 'none' && isSharedWith({ view, project }, network),
    );
  }

  #sightOfService(service: Service): Sight {
    const known = projectsOfServices(this.#view.owners.generation);
    let project = known.get(service);
    if (project === undefined) {
      project = projectOf(this.#view, 'service', service);
      known.set(service, project);
    }
    const sight = this.#sight(service, project);
    if (sight !== 'none') this.#seen.set(service.id, sight);
    return sight;
  }

  /** A draft's own rows are newer than the draft. It changes only those that it has seen. */
  #sight({ version }: Stored, project: string): Sight {
    const sight = this.sightOf(project);
    return sight === 'none' && version > this.#view.version ? 'all' : sight;
  }
}

function shown<Row>(sight: Sight, row: Row, redacted?: (row: Row) => Row): Row | undefined {
  if (sight === 'none') return undefined;
  return sight !== 'all' && redacted !== undefined ? redacted(row) : row;
}
