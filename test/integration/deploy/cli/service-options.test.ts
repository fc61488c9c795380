import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { Command } from 'commander';
import { addCreate } from '#deploy/cli/service/create.ts';
import { addUpdate } from '#deploy/cli/service/update.ts';
import { isEmptyJson } from '#proto/api/specs/fields.ts';
import { nullLog } from '#proto/base/log.ts';
import { route } from '#proto/http/router.ts';
import { serveApi } from '#proto/http/server.ts';
import { json } from '#proto/http/types.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { ApiLab } from '../../../unit/manager/api/lab.ts';

/* The options of `shoal service create` and `update`, against a manager without nodes. Docker's client is the oracle. */

const folder = mkdtempSync(join(tmpdir(), 'shoal-options-'));
const socket = join(folder, 'api.sock');
const cli = new DockerCli('options');
const lab = await ApiLab.open();
const routes = [
  ...lab.api.routes,
  route('GET /_ping', 'view', () => json('OK')),
  route('GET /networks/{id}', 'view', async ({ ref }) => json(await lab.networks.find(ref))),
];
const server = await serveApi(
  { ...lab.api, routes, caller: lab.caller, listen: [{ kind: 'unix', path: socket }] },
  { log: nullLog },
);
for (const Name of ['front', 'back']) await lab.networks.create({ Name, Driver: 'overlay' });
for (const kind of ['secrets', 'configs'])
  for (const Name of ['one', 'one-more']) await lab.call('POST', `/${kind}/create`, { Name, Data: 'eA==' });

const dockerOptions: string[] =
  (await cli.output(socket, ['service', 'update', '--help'])).match(/(?<=^ +(-\w, )?)--[\w-]+/gm) ?? [];

test.after.always(async () => {
  await server[Symbol.asyncDispose]();
  await lab[Symbol.asyncDispose]();
  cli[Symbol.dispose]();
  rmSync(folder, { recursive: true });
});

function serviceCommand(): Command {
  const service = new Command().enablePositionalOptions().exitOverride();
  service.configureOutput({ writeErr: () => undefined }).setOptionValue('host', `unix://${socket}`);
  addCreate(service);
  addUpdate(service);
  return service;
}

/** Splits at spaces; `~` stands for a space within an argument. */
const argsOf = (line: string): string[] =>
  line
    .trim()
    .split(/\s+/)
    .map((word) => word.replaceAll('~', ' '));

async function shoal(line: string): Promise<void> {
  await serviceCommand().parseAsync(argsOf(line), { from: 'user' });
}

function docker(line: string): Promise<string> {
  return cli.output(socket, ['service', ...argsOf(line)], { env: { FROM_CLIENT: 'here' } });
}
process.env['FROM_CLIENT'] = 'here';

function specOf(name = 'web'): ServiceSpec {
  return lab.view.services.byName(name)?.spec as ServiceSpec;
}

/** Drops empty values, and sorts the lists that docker's client writes in random order. */
function comparable(spec: ServiceSpec): unknown {
  const plain = (key: string, value: unknown): unknown => {
    if (typeof value === 'object' && isEmptyJson(value)) return undefined;
    const isUnordered = ['env', 'generic', 'secrets', 'configs'].includes(key);
    return isUnordered ? (value as unknown[]).map((item) => JSON.stringify(item)).sort() : value;
  };
  return JSON.parse(JSON.stringify(spec, plain));
}

/** Creates the service `web` for one test. */
async function create(t: ExecutionContext, options: string): Promise<void> {
  t.teardown(() => lab.call('DELETE', '/services/web').then(() => undefined));
  await shoal(`create -d --name web ${options} nginx:1`);
}

/** One command after the other, each on the result of the one before. */
const UPDATES = [
  `--args -x~"a~\\"b"~'c~d'~e\\~f~#g --entrypoint sh~-c --env-add A=1 --env-add B=2=3 --env-add FROM_CLIENT --env-add UNSET
   --label-add a=1 --label-add b --container-label-add c=1 --container-label-add d=2 -u www:www -w /srv --hostname h
   --init --read-only -t --stop-signal SIGINT --stop-grace-period 1m30s --group-add z --group-add a --isolation default
   --oom-score-adj -500 --replicas 3 --force --quiet --with-registry-auth`,
  `--args= --entrypoint= --env-rm A --env-rm B --env-add B=4 --label-rm a --label-rm b --label-add b=2 --container-label-rm c
   --init=false --read-only=false --tty=false --group-rm z --user= --stop-grace-period 0s --force=false --detach=true`,
  `--limit-cpu 1.5 --limit-memory 64m --limit-pids 100 --reserve-cpu .25 --reserve-memory 1g --generic-resource-add gpu=1
   --generic-resource-add fpga=2 --constraint-add node.role==worker --constraint-add node.labels.a==b
   --placement-pref-add spread=node.labels.z --placement-pref-add spread=node.labels.a --replicas-max-per-node 2
   --restart-condition on-failure --update-order start-first --rollback-order start-first`,
  `--limit-cpu 0 --generic-resource-rm gpu --generic-resource-add fpga=3 --constraint-rm node.role==worker
   --placement-pref-rm spread=node.labels.z --restart-delay 1.5s --restart-max-attempts 3 --restart-window 1h
   --update-parallelism 0 --update-delay 2s --update-monitor 20s --update-failure-action rollback --update-max-failure-ratio 0.1
   --rollback-parallelism 2 --rollback-delay 3s --rollback-monitor 30s --rollback-failure-action continue
   --rollback-max-failure-ratio .5`,
  `--publish-add 8080:80 --publish-add 53/udp --publish-add 9000-9001:7000-7001 --publish-add 8100-8101:81
   --publish-add published=443,target=443,mode=host --network-add front --network-add name=back,alias=a,alias=b,driver-opt=k=v
   --dns-add 10.0.0.2 --dns-add 10.0.0.1 --dns-search-add b.test --dns-search-add a.test --dns-option-add ndots:2
   --host-add a:10.0.0.1 --host-add b=10.0.0.2 --host-add a:10.0.0.3 --host-add c:[::1] --host-add d:host-gateway`,
  `--publish-rm 80 --publish-rm 53 --publish-rm target=443,mode=host --publish-add 9000:7000 --network-rm front --dns-rm 10.0.0.2
   --dns-search-rm a.test --dns-option-rm ndots:2 --host-rm a:10.0.0.3 --host-rm b`,
  '--publish-rm 53/udp --publish-rm 7000-7001 --publish-rm 81 --endpoint-mode dnsrr --network-rm back --network-add name=back,alias=c',
  `--mount-add src=z,dst=/a --mount-add type=bind,src=/b,dst=/b,ro --mount-add type=tmpfs,dst=/t,tmpfs-size=1m --secret-add one
   --secret-add src=one-more,target=k,uid=1,gid=2,mode=0400 --config-add one --config-add source=one-more,target=/c,mode=288
   --cap-add net_admin --cap-add CAP_SYS_TIME --cap-drop chown --cap-drop net_admin --sysctl-add net.a=1 --sysctl-add net.b=2
   --ulimit-add nproc=5 --ulimit-add nofile=10:20 --log-driver local --log-opt max-size=1m --health-cmd true
   --health-interval 1s --health-timeout 2s --health-retries 4 --health-start-period 5s --credential-spec=`,
  `--mount-rm /b --mount-add src=y,dst=/a --secret-rm one --config-rm one --config-add source=one,target=/other --cap-add chown
   --cap-drop sys_time --cap-drop ALL --sysctl-rm net.a --ulimit-rm nproc --ulimit-add nofile=-1 --log-driver json-file --no-healthcheck`,
  '--cap-add RESET --health-retries 2 --image nginx:2 --no-resolve-image',
  '--rollback',
];

/** Options that docker's client accepts and ignores, unlike Shoal's. */
const IGNORED_BY_DOCKER = [
  '--max-concurrent',
  '--health-start-interval',
  '--memory-swap',
  '--memory-swappiness',
];

test.serial('service update: has every option of docker’s client, and this file compares them', (t) => {
  const own = serviceCommand().commands.flatMap((command) =>
    command.name() === 'update' ? command.options : [],
  );
  t.true(dockerOptions.length > 80);
  t.deepEqual(
    dockerOptions.filter((name) => !own.some(({ long }) => long === name)),
    [],
  );
  const compared = UPDATES.flatMap(argsOf).map((word) => word.split('=')[0]);
  const isCompared = (name: string): boolean =>
    own.some(
      ({ long, short }) => long === name && [long, short].some((each) => each && compared.includes(each)),
    );
  t.deepEqual(
    dockerOptions.filter((name) => !isCompared(name) && !IGNORED_BY_DOCKER.includes(name)),
    [],
  );
});

test.serial('service update: gives the same specs as docker’s client', async (t) => {
  const specs = async (run: (line: string) => Promise<unknown>): Promise<unknown[]> => {
    await shoal('create -d --name web nginx:1');
    const seen: unknown[] = [];
    for (const line of UPDATES) {
      await run(`update -d ${line} web`);
      seen.push({ line, spec: comparable(specOf()) });
    }
    await lab.call('DELETE', '/services/web');
    return seen;
  };
  t.deepEqual(await specs(shoal), await specs(docker));
});

const OWN = `--privileged --device /dev/fuse --device /dev/a:/dev/b:rw --device /dev/a:r --shm-size 8m --pid host --ipc host
  --security-opt seccomp=unconfined --secret source=one,env=ONE --affinity client --drain 1m`;

test.serial('service update: both clients keep Shoal’s own settings', async (t) => {
  await create(t, OWN);
  const { task, labels } = specOf();
  t.like(task.container, {
    ...{
      privileged: true,
      shmSize: 8 << 20,
      pidMode: 'host',
      ipcMode: 'host',
      securityOpt: ['seccomp=unconfined'],
    },
    devices: [
      { pathOnHost: '/dev/fuse', pathInContainer: '/dev/fuse', cgroupPermissions: 'rwm' },
      { pathOnHost: '/dev/a', pathInContainer: '/dev/b', cgroupPermissions: 'rw' },
      { pathOnHost: '/dev/a', pathInContainer: '/dev/a', cgroupPermissions: 'r' },
    ],
    secrets: [{ name: 'one', environment: { name: 'ONE' } }],
  });
  await shoal('update -d --user a web');
  await docker('scale -d web=2');
  await docker('update -d --user b web');
  t.deepEqual([specOf().task.container, specOf().labels], [{ ...task.container, user: 'b' }, labels]);
});

test.serial('service update: changes and removes Shoal’s own settings', async (t) => {
  await create(t, OWN);
  await shoal(`update -d --privileged=false --device-rm /dev/fuse --device-rm /dev/a --shm-size 0 --pid= --ipc=
    --security-opt-rm seccomp=unconfined --secret-rm one --affinity= --prefer local web`);
  t.deepEqual(specOf().task.container, { image: 'nginx:1' });
  t.deepEqual(specOf().labels, { 'shoal.network.drain': '1m', 'shoal.network.prefer': 'local' });
});

test.serial('service update: applies the options that docker’s client ignores', async (t) => {
  await create(t, '--mode replicated-job --replicas 5 --log-driver local --log-opt max-size=1m');
  t.like(specOf().mode, { maxConcurrent: 5, totalCompletions: 5 });
  await shoal('update -d --max-concurrent 2 --health-start-interval 1s --log-opt max-file=2 web');
  await shoal(
    'update -d --limit-memory 64m --memory-swap -1 --memory-swappiness 0 --image nginx:1 --no-resolve-image web',
  );
  t.like(specOf(), {
    mode: { maxConcurrent: 2, totalCompletions: 5 },
    task: {
      container: { healthcheck: { startIntervalNs: 1e9 } },
      logDriver: { options: { 'max-size': '1m', 'max-file': '2' } },
      resources: { swapBytes: -1, memorySwappiness: 0 },
      pinned: undefined,
    },
  });
});

test.serial(
  'service create: a mode of a secret is octal, and a variable without a value stays so',
  async (t) => {
    await create(t, '--secret source=one,mode=400 -e FROM_CLIENT');
    t.like(specOf().task.container, { secrets: [{ target: { mode: 0o400 } }], env: ['FROM_CLIENT'] });
  },
);

const REFUSED: readonly (readonly [options: string, message: RegExp])[] = [
  ['--replicas 1', /replicas can only be used with replicated mode/],
  ['--max-concurrent 1', /only be used with replicated-job mode/],
  ['--rollback --user a', /may not be combined with --rollback/],
  ['--no-healthcheck --health-cmd true', /conflicts with --health/],
  ['--args "open', /closing quote/],
  ['--publish-add 127.0.0.1:80:80', /without an address/],
  ['--publish-add 1-2:1-3', /same length/],
  ['--publish-add 1-99999999999', /a port up to 65535/],
  ['--secret-add on', /secret not found: on/],
  ['--secret-add source=one,env=A,target=b', /or with env is expected/],
  ['--network-add front --network-add front', /already attached to network front/],
  ['--mount-add dst=/a --mount-add dst=/a', /duplicate mount target/],
  ['--generic-resource-rm gpu', /could not find generic-resource/],
  ['--log-opt a=b', /needs --log-driver/],
  ['--ulimit-add nofile=2:1', /soft limit/],
  ['--update-delay 5', /a duration such as/],
  ['--credential-spec file://a', /not implemented/],
];

test.serial('service update: wrong options are refused, and nothing changes', async (t) => {
  await create(t, '--mode global');
  const before = specOf();
  for (const [options, message] of REFUSED)
    await t.throwsAsync(shoal(`update -d ${options} web`), { message }, options);
  t.is(specOf(), before);
});
