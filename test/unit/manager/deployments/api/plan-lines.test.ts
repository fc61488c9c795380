import test from 'ava';
import type { NamedJson, StackPlanView } from '#proto/api/stacks.ts';
import { changeLines } from '#proto/text/plans/stack-plan-lines.ts';
import { publishing, StackLab, service, volume } from './stack-lab.ts';

async function linesBetween(before: NamedJson[], after: NamedJson[]): Promise<string[]> {
  await using lab = await StackLab.open();
  const Networks = [{ Name: 'shop_back' }];
  await lab.deploy({ Services: before, Networks });
  const plan = await lab.plan({ Services: after, Networks });
  return [...plan.Problems.map(({ Message }) => Message), ...changeLines(plan).map((line) => line.trim())];
}

test("plan lines: have the file's keys and units", async (t) => {
  const container = {
    Args: ['serve', 'two words'],
    Env: ['A=1'],
    Labels: { 'my.StartDelay': '1000' },
    Healthcheck: { Test: ['CMD-SHELL', 'test -f /up'], StartPeriod: 60e9, Retries: 3 },
    Mounts: [
      volume('shop_data', 'shop'),
      { Type: 'bind', Source: '/etc/ssl', Target: '/ssl', ReadOnly: true },
      { Type: 'tmpfs', Target: '/tmp', TmpfsOptions: { SizeBytes: 2 ** 26, Mode: 0o755 } },
    ],
    Ulimits: [{ Name: 'nofile', Soft: 10, Hard: 20 }],
    DNSConfig: { Options: ['ndots:1'] },
    TTY: true,
  };
  const task = {
    Resources: { Limits: { MemoryBytes: 2 ** 29, NanoCPUs: 5e8 } },
    Networks: [{ Target: 'shop_back', Aliases: ['a', 'b'] }],
    Placement: { Preferences: [{ Spread: { SpreadDescriptor: 'node.labels.zone' } }] },
    LogDriver: { Name: 'json-file', Options: { 'max-size': '1m' } },
  };
  const after = service('web', { container, task, Labels: { tier: 'a' }, ...publishing(8080) });
  t.deepEqual((await linesBetween([service('web')], [after])).slice(2, -1), [
    '+ ports: 8080:80',
    '+ deploy.labels.shoal.volume.shared: true',
    '+ deploy.labels.tier: a',
    "+ command: serve 'two words'",
    '+ dns_opt: ndots:1',
    '+ environment: A=1',
    '+ healthcheck.retries: 3',
    '+ healthcheck.start_period: 1m',
    '+ healthcheck.test: test -f /up',
    '+ labels.my.StartDelay: 1000',
    '+ volumes: /etc/ssl:/ssl:ro',
    '+ volumes: data:/data',
    '+ volumes: /tmp (type: tmpfs, size: 64M, mode: 0755)',
    '+ tty: true',
    '+ ulimits: nofile (hard: 20, soft: 10)',
    '+ logging.driver: json-file',
    '+ logging.options.max-size: 1m',
    '+ networks: back (aliases: a b)',
    '+ deploy.placement.preferences: spread: node.labels.zone',
    '+ deploy.resources.limits.memory: 512M',
    '+ deploy.resources.limits.cpus: 0.5',
    'port 8080/tcp: open on every node (shop_web:80); everyone may connect',
    'volume shop_data: create on local-manager',
  ]);
});

test('plan lines: a changed label of a volume is named by itself, and restarts no task', async (t) => {
  const keeping = (keep: string): NamedJson[] => {
    const VolumeOptions = { Labels: { 'com.docker.stack.namespace': 'shop', 'shoal.backup.keep': keep } };
    return [service('db', { container: { Mounts: [{ ...volume('shop_data'), VolumeOptions }] } })];
  };
  t.deepEqual(await linesBetween(keeping('last=3'), keeping('last=5')), [
    'service shop_db: update, no task restarts',
    '- volumes.data.labels.shoal.backup.keep: last=3',
    '+ volumes.data.labels.shoal.backup.keep: last=5',
    'no backup: volume shop_data (see "shoal backup --help")',
  ]);
});

test('plan lines: say which services are without a task for a while', async (t) => {
  const startFirst = { UpdateConfig: { Parallelism: 1, Order: 'start-first' } };
  const two = { Mode: { Replicated: { Replicas: 2 } } };
  const stack = (release: number): NamedJson[] => {
    const container = { Env: [`RELEASE=${release}`] };
    return [
      service('alone', { container }),
      service('at-once', { container, ...two, UpdateConfig: { Parallelism: 0 } }),
      service('beside', { container, ...startFirst }),
      service('db', { container: { ...container, Mounts: [volume('shop_data', 'shop')] }, ...startFirst }),
      service('in-turn', { container, ...two }),
      service('stopped', { container, Mode: { Replicated: { Replicas: 2 - release } } }),
    ];
  };
  const lines = await linesBetween(stack(1), stack(2));
  const gaps = lines.flatMap((line, at) =>
    line.includes(' first: ') ? `${lines[at - 1]?.split(':')[0]}: ${line.split(':')[0]}` : [],
  );
  t.deepEqual(gaps, [
    'service shop_alone: its only task stops first',
    'service shop_at-once: all its tasks stop first',
    'service shop_db: its only task stops first',
  ]);
});

test("plan lines: name a task's present node, and its next one only if the placement changes", (t) => {
  const firstLine = (Field: string): string | undefined => {
    const Tasks = [{ Name: 'shop_web.1', Action: 'replace', From: 'm1', To: 'm2' }] as const;
    const plan: StackPlanView = {
      ...{ Objects: [], Problems: [], Jobs: [], Dangers: [], Complete: true, Unchanged: false },
      Services: [{ Name: 'shop_web', Action: 'update', Tasks, Kept: 0 }],
      Fields: { shop_web: [{ Field, Removed: [], Added: ['x'] }] },
    };
    return changeLines(plan)[0];
  };
  t.is(firstLine('TaskTemplate.ContainerSpec.User'), 'service shop_web: update, replace 1 task (m1)');
  t.is(
    firstLine('TaskTemplate.Placement.Constraints'),
    'service shop_web: update, replace 1 task (from m1 to m2)',
  );
});

test("plan lines: hide another service's password, the old and the new", async (t) => {
  const stack = (password: string): NamedJson[] => [
    service('db', { container: { Env: [`DB_PASSWORD=${password}`] } }),
    service('web', { container: { Args: ['-a', password] } }),
  ];
  const lines = await linesBetween(stack('walrus-1'), stack('narwhal-2'));
  t.true(lines.includes('+ command: -a (hidden)'));
  t.notRegex(lines.join(), /walrus|narwhal/);
});

test('plan: a problem quotes no credential', async (t) => {
  await using lab = await StackLab.open();
  const Labels = {
    'shoal.http.host': 'a.test',
    'shoal.http.request-headers': 'Authorization: Bearer walrus | x',
  };
  const problems = (await lab.problems({ Services: [service('web', { Labels })] })).join();
  t.regex(problems, /Bearer \(hidden\)/);
  t.notRegex(problems, /walrus/);
});

test("plan lines: a project's folder has its path and the version of its files", async (t) => {
  const withFiles = (tag: string) => {
    const Labels = { 'shoal.volume.folder': './app', 'shoal.volume.folder.files': `app:${tag}` };
    const VolumeOptions = { NoCopy: true, Subpath: 'files/conf', Labels };
    return service('web', {
      container: { Mounts: [{ Type: 'volume', Source: 'shop_app-1', Target: '/conf', VolumeOptions }] },
    });
  };
  const changes = (lines: string[]) => lines.filter((line) => /^[+-]/.test(line));
  t.deepEqual(changes(await linesBetween([service('web')], [withFiles('1-ab')])), [
    '+ deploy.labels.shoal.volume.shared: true',
    '+ volumes: ./app/conf:/conf',
    '+ files in ./app/conf: 1 (ab)',
  ]);
  t.deepEqual(changes(await linesBetween([withFiles('1-ab')], [withFiles('2-cd')])), [
    '- files in ./app/conf: 1 (ab)',
    '+ files in ./app/conf: 2 (cd)',
  ]);
});

test('plan: names the services whose directory changes without a restart', async (t) => {
  await using lab = await StackLab.open();
  const sharer = (name: string, tag: string) => {
    const Labels = { 'shoal.volume.folder': './app', 'shoal.volume.folder.files': `app:${tag}` };
    const Mounts = [
      { Type: 'volume', Source: 'shop_app-1', Target: '/app', VolumeOptions: { Subpath: 'files', Labels } },
    ];
    return service(name, { container: { Mounts } });
  };
  const named = async (...Services: ReturnType<typeof sharer>[]) => {
    const plan = await lab.plan({ Services, KeepOthers: true });
    const names = /the files of \.\/app also change for (.*?), without/.exec(JSON.stringify(plan))?.[1];
    return plan.Unchanged ? 'unchanged' : names;
  };
  await lab.deploy({ Services: [sharer('web', '1-a'), sharer('worker', '1-a')] });
  t.is(await named(sharer('web', '1-a')), 'unchanged');
  await lab.deploy({ Services: [sharer('worker', '2-b')], KeepOthers: true });
  t.is(await named(sharer('web', '1-a')), 'shop_web, shop_worker');
  t.is(await named(sharer('web', '3-c')), 'shop_worker');
  t.is(await named(sharer('web', '3-c'), sharer('worker', '3-c')), undefined);
});

test('plan lines: name each port that is opened or gets other clients, and ranges once', async (t) => {
  const ports = (...Ports: object[]) => ({ EndpointSpec: { Ports } });
  const range = [0, 1, 2].map((i) => ({ PublishedPort: 5000 + i, TargetPort: 6000 + i, Protocol: 'udp' }));
  const admin = ports({ PublishedPort: 81, TargetPort: 80 }, { PublishedPort: 82, TargetPort: 90 });
  const lines = await linesBetween(
    [service('web', publishing(8080)), service('admin', admin)],
    [
      service('web', publishing(8080)),
      service('admin', { ...admin, Labels: { 'shoal.network.allow-from': '192.0.2.0/24:80' } }),
      service('voice', ports(...range, { TargetPort: 53, PublishMode: 'host' })),
      service('agent', { task: { Networks: [{ Target: 'host' }] } }),
    ],
  );
  t.deepEqual(lines.filter((line) => line.includes(': open ')).sort(), [
    'a free tcp port: open on the nodes of its tasks (shop_voice:53); everyone may connect',
    'all ports of shop_agent: open in the network host',
    'port 5000-5002/udp: open on every node (shop_voice:6000-6002); everyone may connect',
    'port 81/tcp: open on every node (shop_admin:80); only 192.0.2.0/24:80 may connect',
    'port 82/tcp: open on every node (shop_admin:90); no client may connect',
  ]);
});
