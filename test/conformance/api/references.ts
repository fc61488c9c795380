import { type Inputs, ofCreate, ofService, ofSwarm, ofTask } from '#deploy/package/manual/api-inputs.ts';

/** A test of another file that shows the effect of inputs. `file` is below test/, without `.test.ts`. */
export interface Reference {
  readonly file: string;
  readonly title: string;
  readonly inputs: Inputs;
}

const ofUpdate = (text: string): Inputs => ({ 'POST /containers/{id}/update': text });
/** Updates and rollbacks run the same code, each with its own settings. */
const ofRollout = (text: string): Inputs => ofService(`{UpdateConfig,RollbackConfig}.${text}`);
const ofRestart = (text: string): Inputs => ofService(`TaskTemplate.RestartPolicy.${text}`);
const ofNode = (text: string): Inputs => ({ 'POST /nodes/{id}/update': text });

type ByFile = Readonly<Record<string, Readonly<Record<string, Inputs>>>>;

const CONTAINERS: ByFile = {
  'integration/agent/core/run': {
    'create: an image for another platform than requested is reported as not found': ofCreate('?platform'),
  },
  'integration/agent/core/streams': {
    'attach: input reaches the process; with StdinOnce its end does too': ofCreate('OpenStdin StdinOnce'),
  },
  'integration/agent/core/lifecycle': {
    'health: a check that exceeds its timeout is killed and counts as a failure':
      ofCreate('Healthcheck.Timeout'),
  },
  'unit/agent/core/decisions': {
    'health: failures count only after the start period, and make the container unhealthy at the limit':
      ofCreate('Healthcheck.{Retries,StartPeriod,StartInterval}'),
  },
  'integration/agent/core/control-groups': {
    'limits: the kernel applies the requested values': ofCreate('HostConfig.MemorySwap'),
    'limits: block device throttles are set for the device': ofCreate('HostConfig.BlkioDevice*'),
    "groups: CgroupParent sets the parent, and removal deletes the container's group in it":
      ofCreate('HostConfig.CgroupParent'),
    'update: changes the limits of a running container at once, those of a stopped one at its start':
      ofUpdate('MemorySwap'),
    'update: sets the block I/O weight if the machine supports weights': ofUpdate('BlkioWeight'),
  },
  'unit/agent/core/oci/config': {
    'block devices: throttles use device numbers; weights are set only if supported':
      ofCreate('HostConfig.BlkioWeight*'),
    'config: options that only cgroup v1 supports are omitted on v2': ofCreate(
      'HostConfig.{MemorySwappiness,OomKillDisable}',
    ),
    'config: real-time limits are passed to the runtime': {
      ...ofCreate('HostConfig.CpuRealtime*'),
      ...ofUpdate('CpuRealtime*'),
    },
  },
  'integration/deploy/node/userns-remap': {
    'userns-remap: incompatible options are refused with Docker’s message; --userns=host disables it':
      ofCreate('HostConfig.UsernsMode'),
  },
  'integration/agent/api/volume-plugins': {
    'docker volume: creates, lists, inspects and removes; prune keeps the volume': {
      'POST /volumes/create': 'Driver',
    },
    "docker run: a new volume gets the image's files, and -v finds it without the driver": ofCreate(
      'HostConfig.Mounts.VolumeOptions.DriverConfig.Name',
    ),
    'docker cp reaches the volume of a stopped container; rm -v removes an anonymous one':
      ofCreate('HostConfig.VolumeDriver'),
  },
  'integration/agent/core/log-drivers': {
    'journald gets each line with the fields of its container, also of one that is removed at once': ofCreate(
      'HostConfig.LogConfig.Type=journald',
    ),
    'syslog gets the lines by every transport, and `logs` still has them': ofCreate(
      'HostConfig.LogConfig.Type=syslog',
    ),
  },
  'unit/agent/core/cdi/cdi': {
    '--gpus chooses devices of the vendor by count, id or all': ofCreate(
      'HostConfig.DeviceRequests.{Driver,Count,DeviceIDs,Capabilities}',
    ),
  },
  'unit/agent/api/events': {
    'events: each filter selects its events': { 'GET /events': '?filters.*' },
    'events: since and until limit the time': { 'GET /events': '?since ?until' },
    'events: from API 1.52 the stream has the format that the client prefers': {
      'GET /events': 'header:Accept',
    },
  },
};

const IMAGES: ByFile = {
  'integration/agent/api/remote': {
    'build: the context can be a URL of an archive or of a Dockerfile': { 'POST /build': '?remote' },
  },
  'integration/agent/buildkit/classic-route': {
    'build: answers with the status and the id of the image': { 'POST /build': '?version=2' },
    'outputs: an image is pushed by digest, without being stored, or as an index': {
      'POST /build': '?outputs',
    },
  },
  'integration/agent/api/image-platforms': {
    'list: manifests give the platforms, sizes and containers of an image, only on request': {
      'GET /images/json': '?manifests ?identity',
    },
    'inspect and history: show the image of the platform, or 404': {
      'GET /images/{name}/json': '?platform ?manifests',
      'GET /images/{name}/history': '?platform',
    },
    'remove: deletes only the image of the platform, and the name with the last one': {
      'DELETE /images/{name}': '?platforms',
    },
    'save and load: transfer the images of the platforms, dated by their creation': {
      'GET /images/{name}/get': '?platform',
      'GET /images/get': '?platform',
      'POST /images/load': '?platform',
    },
    'push: sends the image of the platform without the index': { 'POST /images/{name}/push': '?platform' },
    'import: the image gets the platform; other systems and malformed platforms are refused': {
      'POST /images/create': '?platform',
    },
  },
  'unit/agent/api/images/build-prune': {
    'build prune: each parameter and filter selects its records': { 'POST /build/prune': '*' },
  },
};

const SERVICES: ByFile = {
  'unit/manager/orchestrator/explain/task-counts': {
    'service status: counts running tasks on nodes that are up, and the desired ones': {
      'GET /services': '?status',
    },
  },
  'unit/manager/api/services': {
    'service names: unique, cannot change, and are free as soon as the service is removed': ofService('Name'),
    'service list: filters by id, name, label and mode; unknown filters are refused': {
      ...ofService('Labels'),
      'GET /services': '?filters.*',
    },
    'insertDefaults: fills in the default values of the spec': { 'GET /services/{id}': '?insertDefaults' },
    'service: created, listed, updated, rolled back and removed': {
      'POST /services/{id}/update': '?rollback',
    },
    'update: an outdated version is out of sequence, with the message that tools search for': {
      'POST /services/{id}/update': '?version',
    },
    'registry credentials: sent to nodes, kept by updates and never returned to clients': {
      'POST /services/create': 'header:X-Registry-Auth',
      'POST /services/{id}/update': 'header:X-Registry-Auth ?registryAuthFrom=*',
    },
  },
  'unit/manager/api/tasks': {
    'task list: filters by service, node, name, id, label and desired state': { 'GET /tasks': '?filters.*' },
  },
  'unit/agent/exec/container': {
    'container: seccomp, AppArmor and SELinux settings of the service are applied':
      ofTask('Privileges.AppArmor.*'),
  },
  'unit/scheduler/scripts': {
    'placement: the script ${file} runs, prints the expected output': ofService(
      'TaskTemplate.Placement.{MaxReplicas,Preferences.*}',
    ),
  },
  'unit/manager/orchestrator/replicated': {
    'replicated: when a service is created, the leader runs one task per replica in slots from 1':
      ofService('Mode.Replicated.Replicas'),
  },
  'unit/manager/orchestrator/global': {
    'global: when a node is added, it runs one task like every other node': ofService('Mode.Global'),
    'global: when a node is drained, it loses its task until it is active again': ofNode(
      'Availability={drain,active}',
    ),
    'global: when a node is paused, it keeps its task but gets no new one': ofNode('Availability=pause'),
    'global: when node labels change, the leader runs tasks only on nodes that meet the constraints':
      ofNode('Labels'),
  },
  'unit/manager/orchestrator/jobs': {
    'replicated job: when total completions exceed the concurrency, the leader runs the allowed number at a time until all completed':
      ofService('Mode.ReplicatedJob.*'),
    'global job: completes once on each suitable node, also on nodes that join later':
      ofService('Mode.GlobalJob'),
  },
  'unit/manager/orchestrator/restart': {
    'restart: when a task fails, the leader prepares the new one at once and starts it after the delay':
      ofRestart('Delay'),
    'restart: when a task exits with 0, the leader restarts it with condition any but not with on-failure':
      ofRestart('Condition={any,on-failure}'),
    'restart: when a task fails, the leader restarts it unless the condition is none':
      ofRestart('Condition=none'),
    'restart: when maxAttempts is reached, the leader stops restarting until the spec changes':
      ofRestart('MaxAttempts'),
    'restart: when the policy has a window, the leader counts only attempts within it': ofRestart('Window'),
    'history: when the limit is lowered, the reaper deletes older ended tasks': ofSwarm(
      'Orchestration.TaskHistoryRetentionLimit',
    ),
  },
  'unit/manager/orchestrator/update': {
    'update: when the order is start-first, the update runs from 0 to `parallelism` tasks more than replicas':
      ofRollout('{Order=start-first,Parallelism}'),
    'update: when the order is stop-first, the update never runs two tasks in a slot':
      ofRollout('Order=stop-first'),
    'update: when a delay is set, the update waits for it between slots': ofRollout('Delay'),
    'update: when a new task fails, the update pauses and names the task': ofRollout('FailureAction=pause'),
    'update: when the failure action is continue, the update completes despite failed tasks':
      ofRollout('FailureAction=continue'),
    'update: when the failure action is rollback, the update restores the old spec with the rollback settings':
      ofService('UpdateConfig.FailureAction=rollback'),
    'update: when a new task fails, the update counts it only within the monitor period':
      ofRollout('Monitor'),
    'update: when tasks fail, the update pauses only above maxFailureRatio': ofRollout('MaxFailureRatio'),
    'update: when forceUpdate or the ports change, the update replaces the tasks':
      ofService('TaskTemplate.ForceUpdate'),
  },
};

const SWARM: ByFile = {
  'unit/manager/api/nodes': {
    'node list: filters by id, hostname, role, membership and labels': { 'GET /nodes': '?filters.*' },
    'node update: changes labels and availability at the given version': ofNode('?version'),
    'node rm: requires a node that is down or --force, and a manager to be demoted first': {
      'DELETE /nodes/{id}': '?force',
    },
  },
  'e2e/roles': {
    'role changes: after any sequence without pauses, spec, certificate, Raft group and node agree':
      ofNode('Role=*'),
  },
  'unit/manager/api/swarm': {
    'token rotation: replaces one join token and keeps the other and the root certificate': {
      'POST /swarm/update': '?rotate{Worker,Manager}Token',
    },
    'autolock: the unlock key exists while it is on and changes only on rotation': {
      'POST /swarm/update': '?rotateManagerUnlockKey EncryptionConfig.AutoLockManagers',
    },
    // The node then uses its addresses by the same code as after `swarm init`, whose effect is tested.
    'init, join, leave: passed to the node with default values filled in': {
      'POST /swarm/join': '{Listen,Advertise,DataPath}Addr',
    },
  },
  'integration/agent/session/session': {
    'join: a node that joins through a follower becomes ready and gets tasks, and the leader stores its reports':
      { 'POST /swarm/join': 'RemoteAddrs' },
    'heartbeats: an agent that sends none for three periods is down, even if its connection is open': ofSwarm(
      'Dispatcher.HeartbeatPeriod',
    ),
  },
  'unit/manager/ca/service': {
    'join: the token decides the role, and the node is in the store before the answer': {
      'POST /swarm/join': 'JoinToken',
    },
    'join: a node may ask to start drained or paused, and nothing else': {
      'POST /swarm/join': 'Availability',
    },
    "join: the certificate has the lifetime of the cluster's settings, and its end is stored":
      ofSwarm('CAConfig.NodeCertExpiry'),
  },
  'e2e/autolock': {
    'autolock: a restarted manager stays locked until it gets the key': { 'POST /swarm/unlock': 'UnlockKey' },
  },
  'e2e/recovery': {
    'force-new-cluster: the last manager continues alone, workers follow it, and the lost managers return as workers':
      { 'POST /swarm/init': 'ForceNewCluster' },
  },
  'unit/deploy/node/swarm/founding': {
    'a swarm that locks its managers begins with a key, any other with none': {
      'POST /swarm/init': '{Spec.EncryptionConfig.,}AutoLockManagers',
    },
    'a swarm begins with the root certificate that the user supplies': {
      'POST /swarm/init': 'Spec.CAConfig.SigningCA{Cert,Key}',
    },
  },
  'unit/deploy/node/swarm/snapshot-policy': {
    'snapshots are taken as the settings of the swarm say, also when they change, until this manager stops':
      ofSwarm('Raft.{SnapshotInterval,KeepOldSnapshots,LogEntriesForSlowFollowers}'),
  },
  'unit/deploy/node/swarm/leader-grace': {
    "the swarm's ElectionTick and HeartbeatTick apply while they differ from the defaults": ofSwarm(
      'Raft.{Election,Heartbeat}Tick',
    ),
  },
  'unit/manager/control/root': {
    'a forced rotation creates a root that the current one vouches for': ofSwarm('CAConfig.ForceRotate'),
    'a supplied root becomes the next one; an update during the rotation keeps it': {
      'POST /swarm/update': 'CAConfig.SigningCA{Cert,Key}',
    },
    'an external CA for the current root signs certificates instead of this manager': ofSwarm(
      'CAConfig.ExternalCAs.{Protocol=cfssl,URL}',
    ),
    'an external CA for another root is not asked': ofSwarm('CAConfig.ExternalCAs.CACert'),
  },
  'unit/manager/dispatcher/plan/assignments': {
    'tasks: a revision without a log driver gets the default of the cluster settings':
      ofSwarm('TaskDefaults.LogDriver.*'),
  },
};

export const REFERENCES: readonly Reference[] = [CONTAINERS, IMAGES, SERVICES, SWARM]
  .flatMap((group) => Object.entries(group))
  .flatMap(([file, tests]) => Object.entries(tests).map(([title, inputs]) => ({ file, title, inputs })));
