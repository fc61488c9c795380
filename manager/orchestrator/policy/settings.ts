import { valuesOf } from '#proto/types/access/exceptions.ts';
import { hasRole } from '#proto/types/access/rights.ts';
import { ROUTE_SETTINGS, splitRouteLabel } from '#proto/types/settings/http-table.ts';
import type { Setting } from '#proto/types/settings/setting.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { TASK_SETTINGS } from '#proto/types/settings/task-table.ts';
import { HOOKS } from '#proto/types/settings/task-table.ts';
import { VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { allowed, exceptionsOf, needs, owned, type Rule, rule, unprivileged } from './rules.ts';

/* The `shoal.*` labels that a project may set. Those of nodes and of the swarm need the administrator's routes. */

const hooks = rule<string>('no privileged hook; else `privileged`', (text) =>
  HOOKS.parse(text)?.some(({ privileged }) => privileged) ? [needs('a privileged hook', 'privileged')] : [],
);

/** The scheduler checks the rights of the joined service (manager/orchestrator/dependencies/join-pins.ts). */
const TASK_RULES: Readonly<Record<keyof typeof TASK_SETTINGS, Rule<string>>> = {
  // In the host's network, which needs a right of its own, it asks the ports of the node.
  trafficCheck: allowed,
  trafficCheckEveryMs: allowed,
  preStart: allowed,
  postStart: hooks,
  preStop: hooks,
  joins: owned('a service'),
  // The other namespaces give access to the files and memory of the joined service.
  joinedNamespaces: unprivileged('`network`', (text) => text.trim() === 'network'),
};

type SettingRules<Table> = { readonly [Key in keyof Table]: Rule<string> };

const SERVICE: SettingRules<typeof SERVICE_SETTINGS> = {
  affinity: allowed,
  prefer: allowed,
  drainMs: allowed,
  proxyProtocol: allowed,
  // They only take away from what the project's tasks reach.
  allowFrom: allowed,
  allowTo: allowed,
  enforcesRules: allowed,
  nameRules: allowed,
  loopbackPorts: owned('ports'),
  reachesMetadata: rule('needs `metadata`', (text) =>
    SERVICE_SETTINGS.reachesMetadata.type.parse(text) ? [needs('the metadata service', 'metadata')] : [],
  ),
  reachedNodePorts: rule('needs `node-port` for each port', (text) =>
    (SERVICE_SETTINGS.reachedNodePorts.type.parse(text) ?? []).map((port) =>
      needs(`the nodes' port ${port}`, 'node-port', port),
    ),
  ),
  strategy: allowed,
  placeWith: owned('services'),
  placeApartFrom: owned('services'),
  rebalance: allowed,
  placementLoad: allowed,
  updateDeadlineMs: allowed,
  makesRoom: allowed,
  canaryTasks: allowed,
  canaryHoldMs: allowed,
  canaryErrorsMax: allowed,
  canaryPercent: allowed,
  canaryHeader: allowed,
  canaryServerErrorsMax: allowed,
  canaryLatencyFactorMax: allowed,
  replicasMax: allowed,
  replicasMin: allowed,
  cpuTarget: allowed,
  memoryTarget: allowed,
  connectionsTarget: allowed,
  requestsTarget: allowed,
  idleMs: allowed,
  stabilisationMs: allowed,
  schedule: allowed,
  timeZone: allowed,
  concurrency: allowed,
  runDeadlineMs: allowed,
  suspended: allowed,
  dependsOn: owned('services'),
  deployRun: allowed,
  deployBackup: allowed,
  oneOffOf: owned('a service'),
  oneOffOverlaps: allowed,
  apiRole: rule("at most the caller's own role", (text, { caller, project }) => {
    const role = SERVICE_SETTINGS.apiRole.type.parse(text);
    return role !== undefined && hasRole(caller.rights, role, project)
      ? []
      : [{ found: `a socket with the role ${text}, which you do not have` }];
  }),
  apiProjects: rule('never', () => [{ found: 'a socket for other projects' }]),
  isApiReadOnly: allowed,
  ...TASK_RULES,
  sharesVolumes: allowed,
  followsHostFolders: allowed,
  // It has an effect only with a bind, and beside a constraint for the same node.
  hostFolderNode: allowed,
  lifecycle: allowed,
  unhealthyMsMax: allowed,
  qos: allowed,
  runsOnce: allowed,
  byRole: allowed,
  restartWith: allowed,
  accepts: allowed,
  testSchedule: allowed,
  testCheck: allowed,
  testTimeoutMs: allowed,
};

/** No label of a route is raw configuration or an address: HAProxy connects only to tasks. */
const ROUTE: SettingRules<typeof ROUTE_SETTINGS> = {
  hosts: owned('host names'),
  port: allowed,
  path: allowed,
  stripsPath: allowed,
  protocol: allowed,
  https: allowed,
  redirectTo: allowed,
  timeoutMs: allowed,
  reuse: allowed,
  holdMs: allowed,
  certificateSecret: owned('a secret'),
  keySecret: owned('a secret'),
  issuer: allowed,
  sticky: allowed,
  allow: allowed,
  basicAuthSecret: owned('a secret'),
  forwardAuth: owned('a service'),
  forwardAuthHeaders: allowed,
  rateLimit: allowed,
  bodyBytesMax: allowed,
  requestHeaders: allowed,
  responseHeaders: allowed,
  hsts: allowed,
  compresses: allowed,
  inMaintenance: allowed,
  maintenanceConfig: owned('a config'),
  bypassSecret: owned('a secret'),
  errorConfig: owned('a config'),
  error502Config: owned('a config'),
  error503Config: owned('a config'),
  error504Config: owned('a config'),
  allowsUnencrypted: allowed,
};

/** With the swarm's repository, a project's password could become that of all backups. */
const backupSecret = rule<string>('a secret of the project, with `backup-repository`', (name, subject) =>
  valuesOf(exceptionsOf(subject), 'backup-repository').length > 0 && !name.includes('{{')
    ? []
    : [{ found: `the secret ${name}`, advice: "leave it out to use the swarm's repository" }],
);

const VOLUME: SettingRules<typeof VOLUME_SETTINGS> = {
  follows: allowed,
  allowsOverlap: allowed,
  database: allowed,
  // They run in a task that mounts the volume.
  backupCommand: allowed,
  restoreCommand: allowed,
  commandService: allowed,
  backupExcludes: allowed,
  onNodeLoss: allowed,
  nodeLossDelayMs: allowed,
  standbyEveryMs: allowed,
  pauseMsMax: allowed,
  moveBytesPerSecondMax: allowed,
  backupRepository: rule('needs `backup-repository`', (text) => [
    needs('a repository of its own', 'backup-repository', text),
  ]),
  backupPasswordSecret: backupSecret,
  backupKeysSecret: backupSecret,
  backupSchedule: allowed,
  backupKeep: allowed,
  backupMode: allowed,
  folder: allowed,
  filesImage: owned('an image'),
  dataImage: owned('an image'),
  folderOwner: allowed,
};

function byLabel<Table extends Record<keyof Table, Setting>>(
  table: Table,
  rules: SettingRules<Table>,
): Record<string, Rule<string>> {
  const keys = Object.keys(table) as (keyof Table)[];
  return Object.fromEntries(keys.map((key) => [table[key].label, rules[key]]));
}

/** A later release could give an unknown label a meaning, and would not check the stored ones. */
const UNKNOWN = rule<string>('', () => [
  { found: 'a label that is no setting of this kind of object', advice: 'see docs/reference/labels.md' },
]);

/** Returns the rule of an object's labels. Shoal gives no meaning to those outside `shoal.*`. */
export function labels(settings: Readonly<Record<string, Rule<string>>> = {}): Rule<LabelMap> {
  return {
    limit: 'no unknown `shoal.*` label',
    fields: settings,
    check: (map, field, subject) =>
      Object.entries(map)
        .filter(([name]) => name.startsWith('shoal.'))
        .flatMap(([name, value]) => {
          const known = settings[splitRouteLabel(name)?.unnamed ?? name];
          return (known ?? UNKNOWN).check(value, `${field}.${name}`, subject);
        }),
  };
}

export const SERVICE_LABELS = labels({
  ...byLabel(SERVICE_SETTINGS, SERVICE),
  ...byLabel(ROUTE_SETTINGS, ROUTE),
});
export const VOLUME_LABELS = labels(byLabel(VOLUME_SETTINGS, VOLUME));
