import { LIMITS } from '../../base/limits.ts';
import { KEEP_TASKS_LABEL } from '../drain.ts';
import { CONNECTIONS } from './backup-types.ts';
import { DNS_NODE_SETTINGS, DNS_SETTINGS } from './dns-table.ts';
import { INGRESS_SETTINGS, ROUTE_SETTINGS } from './http-table.ts';
import { HEADER_MATCH } from './http-types.ts';
import { LIFECYCLE_SETTINGS } from './lifecycle-table.ts';
import { NETWORK_SETTINGS } from './network-table.ts';
import { PLACE_SETTINGS } from './place-table.ts';
import { SWARM_REACH_SETTINGS } from './reach-table.ts';
import { RESTORE_TEST_SETTINGS } from './restore-test-table.ts';
import type { Setting } from './setting.ts';
import { SOCKET_SETTINGS } from './socket-table.ts';
import { TASK_SETTINGS } from './task-table.ts';
import * as types from './value-types.ts';
import { INHERITED_SETTINGS, VOLUME_SETTINGS } from './volume-table.ts';

/* Every `shoal.*` label that users set. Settings are labels because Docker's client drops unknown fields of a spec. */

const UPDATE = { modes: ['replicated', 'global'] } as const;
const CANARY = { ...UPDATE, needs: 'shoal.update.canary' } as const;
const AUTOSCALE = { modes: ['replicated'], needs: 'shoal.autoscale.max' } as const;
const SCHEDULE = {
  modes: ['replicated-job', 'global-job'],
  needs: 'shoal.schedule',
} as const;

export const SERVICE_SETTINGS = {
  affinity: {
    label: 'shoal.network.affinity',
    type: types.oneOf('client'),
    help: 'All connections from one client address go to the same task.',
    option: '--affinity <mode>',
  },
  prefer: {
    label: 'shoal.network.prefer',
    type: types.oneOf('local'),
    help: 'The node that balances a connection uses its own tasks, and others only while it has none.',
    option: '--prefer <tasks>',
  },
  drainMs: {
    label: 'shoal.network.drain',
    // Load balancers of cloud providers wait an hour at most.
    type: types.duration('0s', '1h', '30s'),
    help: 'An ending task waits this long for its open connections before it gets its stop signal.',
    option: '--drain <duration>',
  },
  proxyProtocol: {
    label: 'shoal.network.proxy-protocol',
    type: types.oneOf('v1', 'v2'),
    help: 'Connections to published ports begin with a header of the PROXY protocol, which names the client.',
    option: '--proxy-protocol <version>',
  },
  strategy: {
    label: 'shoal.placement.strategy',
    type: types.oneOf('spread', 'binpack'),
    fallback: 'spread',
    help: 'New tasks are spread over the nodes, or fill one node after the other.',
  },
  placeWith: {
    label: 'shoal.placement.with',
    type: types.relations({ isApart: false }),
    help: 'New tasks go to nodes that run these services, or that share the value of a label with such a node.',
  },
  placeApartFrom: {
    label: 'shoal.placement.apart-from',
    type: types.relations({ isApart: true }),
    help: 'Anti-affinity: new tasks avoid the nodes that run these services. The rule applies in both directions.',
  },
  rebalance: {
    label: 'shoal.placement.rebalance',
    type: types.oneOf('auto', 'off'),
    help: '`auto`: running tasks move to nodes with fewer of them, for example when nodes join. `off`: not even replicas of `shoal deploy` that all share one node move.',
  },
  placementLoad: {
    label: 'shoal.placement.load',
    type: types.oneOf('measured', 'memory', 'off'),
    help: '`memory`, the default of `shoal deploy`: nodes without room for what the service has lately used come last. `measured`: also, among equally good nodes, that with the least CPU use comes first.',
  },
  updateDeadlineMs: {
    label: 'shoal.update.deadline',
    type: types.duration('1s', '24h', '10m'),
    // As long as Kubernetes waits for progress, and longer than most images take to download.
    fallback: '10m',
    help: 'In a rolling update, a new task fails if it is not healthy within this time.',
    ...UPDATE,
  },
  makesRoom: {
    label: 'shoal.update.make-room',
    type: types.BOOLEAN,
    fallback: 'false',
    help: 'With `start-first`, the old task stops first if no node can take the new task. `shoal deploy` sets this along with its default order, for services that reserve CPU or memory.',
    ...UPDATE,
  },
  canaryTasks: {
    label: 'shoal.update.canary',
    type: types.TASK_SHARE,
    help: 'A rolling update replaces these tasks first, and is rolled back if one of them fails.',
    ...UPDATE,
  },
  canaryHoldMs: {
    label: 'shoal.update.canary.hold',
    type: types.duration('1s', '168h', '5m'),
    fallback: '5m',
    help: 'The update continues when its canaries have been healthy for this time.',
    ...CANARY,
  },
  canaryErrorsMax: {
    label: 'shoal.update.canary.errors',
    type: types.CONNECTION_SHARE,
    help: 'The update is rolled back if a canary refuses or resets more of its TCP connections.',
    ...CANARY,
  },
  canaryPercent: {
    label: 'shoal.update.canary.weight',
    type: types.REQUEST_PERCENT,
    help: "The canaries together get this share of the routes' requests, whatever the number of tasks.",
    ...CANARY,
  },
  canaryHeader: {
    label: 'shoal.update.canary.header',
    type: HEADER_MATCH,
    help: 'Requests with this header go to a canary.',
    ...CANARY,
  },
  canaryServerErrorsMax: {
    label: 'shoal.update.canary.5xx',
    type: { ...types.CONNECTION_SHARE, expected: 'a share of requests from 0.1% to 99%, such as 5%' },
    fallback: '5%',
    help: "The update is rolled back if the canaries' share of 5xx responses is this much above the other tasks'.",
    ...CANARY,
  },
  canaryLatencyFactorMax: {
    label: 'shoal.update.canary.latency',
    type: types.amount('a factor', 100, 'x'),
    help: 'The update is rolled back if the canaries take this many times as long to respond as the other tasks.',
    ...CANARY,
  },
  replicasMax: {
    label: 'shoal.autoscale.max',
    type: types.amount('a number of tasks', LIMITS.replicasPerServiceMax),
    help: 'Turns on autoscaling, with at most this many tasks.',
    ...AUTOSCALE,
  },
  replicasMin: {
    label: 'shoal.autoscale.min',
    type: types.amount('a number of tasks', LIMITS.replicasPerServiceMax),
    fallback: '1',
    help: 'Autoscaling keeps at least this many tasks.',
    ...AUTOSCALE,
  },
  cpuTarget: {
    label: 'shoal.autoscale.cpu',
    type: types.amount('a share of the reserved CPUs', 1_000, '%'),
    help: 'Each task should use this share of its reservation, or of its limit if it has none.',
    ...AUTOSCALE,
  },
  memoryTarget: {
    label: 'shoal.autoscale.memory',
    type: types.amount('a share of the reserved memory', 1_000, '%'),
    help: 'Each task should use this share of its reservation, or of its limit if it has none.',
    ...AUTOSCALE,
  },
  connectionsTarget: {
    label: 'shoal.autoscale.connections',
    type: types.amount('new connections per second of each task', 1_000_000, '/s'),
    help: 'Each task should get this many new TCP connections.',
    ...AUTOSCALE,
  },
  requestsTarget: {
    label: 'shoal.autoscale.requests',
    type: types.amount('requests per second of each task', 1_000_000, '/s'),
    help: "Each task should get this many requests of the service's routes.",
    ...AUTOSCALE,
  },
  idleMs: {
    label: 'shoal.autoscale.idle',
    type: types.duration('1s', '720h', '10m'),
    help: 'The service stops after this time without a request to its routes, and the next request starts it.',
    modes: ['replicated'],
  },
  stabilisationMs: {
    label: 'shoal.autoscale.stabilisation',
    type: types.duration('0s', '1h', '5m'),
    fallback: '5m',
    help: 'Autoscaling scales down only to the highest number of tasks that the service needed during this time.',
    ...AUTOSCALE,
  },
  schedule: {
    label: 'shoal.schedule',
    type: types.plainText(
      'the five fields of crontab(5), such as 0 3 * * *, a shortcut such as @daily, or never',
    ),
    help: 'Makes the job a cron job, which runs at these times instead of after each update.',
    ...SCHEDULE,
  },
  timeZone: {
    label: 'shoal.schedule.time-zone',
    type: types.plainText('the name of a time zone, such as Europe/Berlin or UTC'),
    fallback: 'UTC',
    help: 'The times of the schedule are in this zone.',
    ...SCHEDULE,
  },
  concurrency: {
    label: 'shoal.schedule.concurrency',
    type: types.oneOf('forbid', 'replace'),
    fallback: 'forbid',
    help: 'If a cron job is due while it still runs, the new run is skipped, or replaces the old one.',
    ...SCHEDULE,
  },
  runDeadlineMs: {
    label: 'shoal.schedule.deadline',
    type: types.duration('1s', '720h', '1h30m'),
    help: 'A run that lasts longer is stopped and has failed.',
    ...SCHEDULE,
  },
  suspended: {
    label: 'shoal.schedule.suspend',
    type: types.BOOLEAN,
    fallback: 'false',
    help: 'No run starts at the scheduled times.',
    ...SCHEDULE,
  },
  dependsOn: {
    label: 'shoal.depends-on',
    type: types.DEPENDENCIES,
    help: 'The first tasks of the service, its updates and each run of a job wait for these services.',
  },
  deployRun: {
    label: 'shoal.deploy.run',
    type: types.oneOf('changed', 'always'),
    fallback: 'changed',
    help: '`shoal deploy` runs the job if it has changed or its last run has failed, or in every deployment.',
    modes: ['replicated-job', 'global-job'],
  },
  deployBackup: {
    label: 'shoal.deploy.backup',
    type: types.BOOLEAN,
    fallback: 'false',
    help: "`shoal deploy` first backs up the stack's volumes if it runs this job, or changes the containers of this service.",
  },
  oneOffOf: {
    label: 'shoal.one-off-of',
    type: types.plainText('the name of a service'),
    help: 'Marks a job of `shoal run`: its task is never replaced, and the job is removed a minute after its end.',
    modes: ['replicated-job'],
  },
  ...NETWORK_SETTINGS,
  ...SOCKET_SETTINGS,
  ...TASK_SETTINGS,
  ...PLACE_SETTINGS,
  ...LIFECYCLE_SETTINGS,
  ...RESTORE_TEST_SETTINGS,
} as const satisfies Record<string, Setting>;

export const NODE_SETTINGS = {
  ...DNS_NODE_SETTINGS,
  isBuilder: {
    label: 'shoal.builder',
    type: types.BOOLEAN,
    help: 'If any manager has `true`, `shoal deploy` builds on no other manager, and never on one with `false`. The same holds among workers, for the builds of members.',
  },
  keepsTasks: {
    label: KEEP_TASKS_LABEL,
    type: types.BOOLEAN,
    help: 'A drain stops no task that has nowhere to go. `shoal node drain` and the console set it, and the end of the drain removes it.',
  },
  publicAddress: {
    label: 'shoal.public-address',
    type: types.plainText('a DNS name or an IP address'),
    help: 'Where users reach the node while it is a manager. By default the host of `shoal.ssh`.',
  },
  sshAddress: {
    label: 'shoal.ssh',
    type: types.plainText('[USER@]HOST[:PORT]'),
    help: 'How `shoal upgrade apply` reaches the node.',
  },
  spareAfterMs: {
    label: 'shoal.spare-manager',
    type: types.SPARE_DELAY,
    fallback: 'false',
    help: 'This worker replaces a manager that has been lost for this time.',
  },
} as const satisfies Record<string, Setting>;

export const SWARM_SETTINGS = {
  ...INHERITED_SETTINGS,
  ...INGRESS_SETTINGS,
  ...DNS_SETTINGS,
  ...SWARM_REACH_SETTINGS,
  backupConnectionsMax: {
    label: 'shoal.backup.connections',
    type: CONNECTIONS,
    fallback: '8',
    help: 'All nodes together open at most this many connections to the server of a repository. Further backups and restores wait.',
  },
  clusterName: {
    label: 'shoal.cluster.name',
    type: {
      expected: '1 to 63 letters, digits, dots, - and _, such as production',
      parse: (text: string) => (/^[\w.-]{1,63}$/.test(text) ? text : undefined),
    },
    help: 'Plans and questions show this name of the cluster, and a Compose project can require it.',
    option: '--name <name>',
  },
  founder: {
    label: 'shoal.founder',
    type: types.plainText('a host name'),
    help: 'The host on which `shoal cluster create` has founded the cluster. That command changes no other cluster.',
  },
  delayBeforeUpgrade: {
    label: 'shoal.upgrade.former-delay',
    type: types.plainText('a duration, or none'),
    help: 'Left by an interrupted upgrade that held failovers back: the former value of `shoal.volume.on-node-loss.after`. `shoal status` names the command that restores it.',
  },
  imageCheck: {
    label: 'shoal.image-check',
    type: types.oneOf('daily', 'off'),
    fallback: 'off',
    help: '`daily`: the leader asks registries once a day whether tags have moved. `shoal status` and alerts then report outdated images.',
  },
  workerImages: {
    label: 'shoal.worker-images',
    type: types.oneOf('warn', 'refuse'),
    fallback: 'refuse',
    help: 'If only a worker has an image tag, Shoal refuses it. With `warn`, every worker can choose the image of a tag that no manager or registry gives.',
    option: '--worker-images <policy>',
  },
} as const satisfies Record<string, Setting>;

/** The kinds of objects whose labels are checked. */
export type LabelledKind = 'service' | 'node' | 'swarm' | 'container' | 'engine' | 'volume';

export const SETTINGS: readonly (Setting & { readonly kind: LabelledKind })[] = [
  ...Object.values(SERVICE_SETTINGS).map((setting) => ({ ...setting, kind: 'service' as const })),
  ...Object.values(ROUTE_SETTINGS).map((setting) => ({ ...setting, kind: 'service' as const })),
  ...Object.values(NODE_SETTINGS).map((setting) => ({ ...setting, kind: 'node' as const })),
  ...Object.values(VOLUME_SETTINGS).map((setting) => ({ ...setting, kind: 'volume' as const })),
  ...Object.values(SWARM_SETTINGS).map((setting) => ({ ...setting, kind: 'swarm' as const })),
];

/** Prefixes of labels that are not settings: a node's conditions (../conditions.ts), and scripts for simulated tasks. */
export const INTERNAL_PREFIXES: Partial<Record<LabelledKind, string>> = {
  engine: 'shoal.condition.',
  container: 'shoal.mock.',
};
