import { ENCRYPTED } from '#proto/types/encryption.ts';
import type { NetworkId, NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import { lazyTaskOf } from '#proto/types/lazy-task.ts';
import type { Network, Node, Revision, Service, Task } from '#proto/types/objects.ts';
import type { LabelMap, Mount, PortConfig, TaskSpec } from '#proto/types/specs.ts';
import { type DesiredState, TaskState } from '#proto/types/states.ts';
import { engineVersionOf, SHOAL_VERSION } from '#proto/types/version.ts';
import type { NodeWireguard, WireguardStage } from '#proto/types/wireguard.ts';
import { type ClusterFacts, pendingTasks } from '#scheduler/cluster-facts.ts';
import { NodeCounters } from '#scheduler/node-counters.ts';
import { type CountedNodes, NodeLoads } from '#scheduler/node-loads.ts';
import { place } from '#scheduler/place.ts';

/*
 * Runs placement tests written as scripts. A block has commands, a line `----`, the expected output and an empty line. Nodes
 * and tasks remain for the following blocks.
 *
 *   node NAME [key=value …]        adds or changes a node; `node NAME gone` removes it
 *   run SERVICE NODE [n=1] …       adds running tasks; state=failed, desired=shutdown, ago-s=…
 *   measured NODE SHARE            the tasks of the node use this many processors
 *   place SERVICE [n=1] …          places pending tasks; slot=, on=NODE (a global service), v= (spec version)
 *
 * Requirements of tasks: cpu=, memory=, KIND= (generic), constraint=, platform=os/arch, host-port=tcp/80, max=, spread=LABEL, strategy=binpack, mount=TYPE,
 * with=SERVICES, apart-from=SERVICES, load=measured, encrypted=NAME (a network). `wireguard=STAGE` is a node's tunnel.
 * network=DRIVER and ingress-port=tcp/80 are further requirements; `mesh=no` is a node without a mesh index.
 * plugin=NAME is a volume plugin that a node has, or that a task needs.
 */

const NOW_MS = 1_700_000_000_000;
const LISTS = [
  'constraint',
  'platform',
  'host-port',
  'spread',
  'strategy',
  'with',
  'apart-from',
  'load',
  'label',
  'engine-label',
  'mount',
  'plugin',
  'encrypted',
  'wireguard',
  'network',
  'ingress-port',
];
const PLAIN = [
  'n',
  'slot',
  'v',
  'on',
  'state',
  'desired',
  'ago-s',
  'max',
  'release',
  'cpu',
  'memory',
  ...LISTS,
];

const PLACEMENT_LABELS = ['strategy', 'with', 'apart-from', 'load'];

type Words = ReadonlyMap<string, readonly string[]>;

export class Script {
  readonly #nodes = new Map<string, Node>();
  readonly #tasks: Task[] = [];
  readonly #revisions = new Map<string, Revision>();
  readonly #measured = new Map<string, number>();

  /** Runs the commands of one block and returns their output. */
  run(commands: string): string {
    return commands
      .split('\n')
      .map((line) => line.trim())
      .filter((line) => line !== '' && !line.startsWith('#'))
      .map((line) => this.#command(line))
      .filter((output) => output !== '')
      .join('\n');
  }

  #command(line: string): string {
    const [command, name, ...rest] = line.match(/(?:[^\s"]|"[^"]*")+/g) as [string, string, ...string[]];
    const words = Map.groupBy(
      rest.map((word) => word.replaceAll('"', '')),
      (word) => word.split('=')[0] as string,
    );
    const values: Words = new Map(
      [...words].map(([key, all]) => [key, all.map((word) => word.slice(key.length + 1))]),
    );
    if (command === 'node') this.#node(name, values);
    else if (command === 'run') this.#run(name, rest[0] as string, values);
    else if (command === 'measured') this.#measured.set(name, Number(rest[0]) * 1e9);
    else if (command === 'place') return this.#place(name, values);
    else throw new Error(`unknown command: ${line}`);
    return '';
  }

  #node(name: string, words: Words): void {
    if (words.has('gone')) return void this.#nodes.delete(name);
    this.#nodes.set(name, nodeOf(name, words));
  }

  #run(service: string, nodeName: string, words: Words): void {
    const nodeId = nodeName as NodeId;
    for (const task of this.#make(service, words)) this.#tasks.push({ ...task, nodeId });
  }

  #place(service: string, words: Words): string {
    const on = words.get('on')?.[0];
    for (const task of this.#make(service, words)) {
      this.#tasks.push({
        ...task,
        status: { ...task.status, state: TaskState.Pending },
        ...(on === undefined ? {} : { nodeId: on as NodeId, slot: 0 }),
      });
    }
    const facts = this.#facts();
    const loads = new NodeLoads(facts.nodes.all(), this.#usage());
    const pending = this.#tasks.filter(({ status }) => status.state === TaskState.Pending);
    const services = new Set(pending.map(({ serviceId }) => serviceId));
    const { placed, waiting } = place(facts, pendingTasks(facts, services), loads, NOW_MS);
    for (const { task, nodeId } of placed) this.#assign(task, nodeId);
    const lines = [
      ...placed.map(({ task, nodeId }) => `${nameOf(task)} -> ${nodeId}`),
      ...waiting.map(({ task, reason }) => `${nameOf(task)} waits: ${reason}`),
    ];
    return lines.sort((a, b) => a.localeCompare(b, 'en', { numeric: true })).join('\n');
  }

  #assign(task: Task, nodeId: NodeId): void {
    const at = this.#tasks.indexOf(task);
    this.#tasks[at] = { ...task, nodeId, status: { ...task.status, state: TaskState.Running } };
  }

  #usage(): CountedNodes {
    const nodes = new NodeCounters((id, version) => this.#revisions.get(`${id}/${version}`));
    for (const task of this.#tasks) nodes.update(undefined, { ...task, state: task.status.state });
    return { version: 1, nodes, measuredCpus: (id) => this.#measured.get(id) };
  }

  #facts(): ClusterFacts {
    return {
      version: 1,
      nodes: { all: () => this.#nodes.values() },
      services: { get: serviceOf, byName: (name) => serviceOf(name as ServiceId) },
      tasks: {
        lazyByService: (id) => this.#tasks.filter(({ serviceId }) => serviceId === id).map(lazyTaskOf),
        assignedInDraft: () => [],
        revisions: () => this.#tasks,
      },
      networks: { get: networkOf },
      revision: (serviceId, specVersion) => this.#revisions.get(`${serviceId}/${specVersion}`),
      owners: new Map(),
      projects: { get: () => undefined, all: () => [] },
      // As if image mounts were new in this release.
      needOf: ({ task }) =>
        task.container.mounts?.some(({ type }) => type === 'image')
          ? { release: '0.7.0', what: 'image mounts' }
          : undefined,
    };
  }

  #make(service: string, words: Words): Task[] {
    const specVersion = Number(words.get('v')?.[0] ?? 1);
    const key = `${service}/${specVersion}`;
    if (!this.#revisions.has(key)) this.#revisions.set(key, revisionOf(service, specVersion, words));
    const first = Number(
      words.get('slot')?.[0] ?? this.#tasks.filter((t) => t.serviceId === service).length + 1,
    );
    const count = Number(words.get('n')?.[0] ?? 1);
    return Array.from({ length: count }, (_, index) =>
      taskOf(service, specVersion, first + index, this.#tasks.length + index, words),
    );
  }
}

/** Returns a service whose id is its name. */
function serviceOf(id: ServiceId): Service {
  const task = { container: { image: 'image' } };
  return {
    ...stored(0),
    id,
    specVersion: 1,
    tasksMade: 0,
    spec: { name: id, mode: { kind: 'replicated', replicas: 1 }, task },
  };
}

function tunnelOf(stage: WireguardStage | undefined): { wireguard: NodeWireguard } | undefined {
  return stage && { wireguard: { publicKey: '', stage, isUserspace: false, unreached: [], relayed: [] } };
}

/** Returns the encrypted network `net-NAME`, or else a network whose id is its driver. */
function networkOf(id: NetworkId): Network {
  if (!id.startsWith('net-')) return { ...stored(0), id, spec: { name: id, driver: id } };
  return { ...stored(0), id, spec: { name: id }, encryption: ENCRYPTED };
}

function nameOf(task: Task): string {
  return `${task.serviceId}.${task.slot === 0 ? task.nodeId : task.slot}`;
}

function nodeOf(name: string, words: Words): Node {
  const word = (key: string, otherwise: string): string => words.get(key)?.[0] ?? otherwise;
  const [os, architecture] = word('platform', 'linux/x86_64').split('/') as [string, string];
  return {
    id: name as NodeId,
    ...stored(0),
    ...(word('mesh', 'yes') === 'yes' && { meshIndex: 1 }),
    role: word('role', 'worker') as Node['role'],
    spec: {
      role: 'worker',
      availability: word('availability', 'active') as Node['spec']['availability'],
      labels: labels(words.get('label')),
    },
    status: { state: word('state', 'ready') as Node['status']['state'] },
    description: {
      hostname: name,
      platform: { os, architecture },
      resources: {
        nanoCpus: Number(word('cpu', '8')) * 1e9,
        memoryBytes: Number(word('memory', '8000')),
        generic: generics(words),
      },
      engine: {
        version: engineVersionOf(word('release', SHOAL_VERSION)),
        labels: labels(words.get('engine-label')),
        plugins: (words.get('plugin') ?? []).map((name) => ({ type: 'Volume', name })),
      },
      peerAddr: '',
      dataPathAddr: '',
      ...tunnelOf(words.get('wireguard')?.[0] as WireguardStage | undefined),
    },
  };
}

function generics(words: Words): { kind: string; count: number }[] {
  const known = [...PLAIN, 'platform', 'role', 'availability', 'gone'];
  return [...words]
    .filter(([kind, [count]]) => !known.includes(kind) && Number(count) > 0)
    .map(([kind, [count]]) => ({ kind, count: Number(count) }));
}

function labels(pairs: readonly string[] = []): LabelMap {
  return Object.fromEntries(pairs.map((pair) => pair.split(':') as [string, string]));
}

function revisionOf(service: string, specVersion: number, words: Words): Revision {
  const reservations = {
    nanoCpus: Number(words.get('cpu')?.[0] ?? 0) * 1e9,
    memoryBytes: Number(words.get('memory')?.[0] ?? 0),
    generic: generics(words),
  };
  const placement: TaskSpec['placement'] = {
    constraints: words.get('constraint') ?? [],
    preferences: words.get('spread') ?? [],
    maxReplicas: Number(words.get('max')?.[0] ?? 0),
    platforms: (words.get('platform') ?? []).map((text) => {
      const [os = '', architecture = ''] = text.split('/');
      return { os, architecture };
    }),
  };
  return {
    ...stored(0),
    serviceId: service as ServiceId,
    specVersion,
    serviceName: service,
    serviceLabels: Object.fromEntries(
      PLACEMENT_LABELS.flatMap((label) => {
        const value = words.get(label)?.[0];
        return value === undefined ? [] : [[`shoal.placement.${label}`, value]];
      }),
    ),
    task: {
      container: { image: 'image', mounts: mountsOf(words) },
      resources: { reservations },
      placement,
      networks: [
        ...(words.get('encrypted') ?? []).map((name) => `net-${name}`),
        ...(words.get('network') ?? []),
      ].map((target) => ({ target })),
    },
    ports: [...portsOf(words, 'host'), ...portsOf(words, 'ingress')],
  };
}

function mountsOf(words: Words): Mount[] {
  const types = (words.get('mount') ?? []) as Mount['type'][];
  const ofPlugins = (words.get('plugin') ?? []).map(
    (name): Mount => ({ type: 'volume', target: `/${name}`, volume: { driver: { name } } }),
  );
  return [...types.map((type) => ({ type, target: '/m' })), ...ofPlugins];
}

function portsOf(words: Words, publishMode: PortConfig['publishMode']): PortConfig[] {
  return (words.get(`${publishMode}-port`) ?? []).map((text) => {
    const [protocol, port] = text.split('/') as [PortConfig['protocol'], string];
    return { protocol, targetPort: 80, publishedPort: Number(port), publishMode };
  });
}

function taskOf(service: string, specVersion: number, slot: number, serial: number, words: Words): Task {
  const state = words.get('state')?.[0] ?? 'Running';
  const desired = words.get('desired')?.[0] ?? 'Running';
  const atMs = NOW_MS - Number(words.get('ago-s')?.[0] ?? 0) * 1_000;
  return {
    id: `${service}-${String(serial).padStart(6, '0')}` as TaskId,
    ...stored(atMs),
    serviceId: service as ServiceId,
    specVersion,
    slot,
    desired: TaskState[desired as keyof typeof TaskState] as DesiredState,
    status: { state: TaskState[state as keyof typeof TaskState], atMs, message: '' },
    networks: [],
  };
}

function stored(atMs: number): { version: number; createdAtMs: number; updatedAtMs: number } {
  return { version: 1, createdAtMs: atMs, updatedAtMs: atMs };
}
