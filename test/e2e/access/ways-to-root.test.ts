import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { type Access, answerOf, enableAccess, type LoggedIn } from '#test/support/e2e/access.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { containerOf, createTwoProjects, IMAGE, PLANTED } from '#test/support/e2e/two-projects.ts';
import { sized } from '#test/support/suite.ts';

/*
 * An operator of `shop` tries the ways from the right to deploy to root, or to the data of `blog`. $DIR is the test's folder,
 * and $DB and $ROOT are the containers of `blog_db` and of `shop_root`, which the administrator has given a bind mount.
 */

type Way = readonly [command: string, refusal: RegExp];

const create = (options: string): string =>
  `docker service create -d --no-resolve-image --name shop_new ${options} ${IMAGE}`;
/** Docker's client has no options for these fields of services. */
const createByShoal = (options: string): string =>
  `shoal service create -d --name shop_new ${options} ${IMAGE}`;
const run = (options: string): Way => [`docker run -d ${options} ${IMAGE}`, /needs the right "engine"/];
const volume = (options: string): string => create(`--mount type=volume,dst=/data,${options}`);
const NOT_FOUND = /not found|no such/i;
const OF_ADMINISTRATOR = /needs the right "administer"/;
const BEYOND_PROJECT = /not allowed in project shop: .*a bind mount of/;

/** `npm test` tries the first way of each area. */
const WAYS: Readonly<Record<string, readonly Way[]>> = {
  mounts: [
    [create('--mount type=bind,src=$DIR,dst=/host'), /shoal project update shop --allow bind=/],
    ['docker service update -d --mount-add type=bind,src=$DIR,dst=/host shop_web', /--allow bind=/],
    ['docker stack deploy -d -c $DIR/bind.yaml shop', /--allow bind=/],
    ['shoal deploy -f $DIR/bind.yaml shop', /--allow bind=/],
    ['shoal stack plan -f $DIR/bind.yaml shop', /--allow bind=/],
    [
      volume('src=shop_v,volume-opt=type=none,volume-opt=o=bind,volume-opt=device=$DIR'),
      /volume-driver=local/,
    ],
    ['docker volume create -o type=none -o o=bind -o device=$DIR shop_v', /needs the right "engine"/],
    run('--volumes-from $DB'),
    [volume('src=blog_data'), /blog_data/],
    [volume('src={{slice .Service.Name 0 0}}blog_data'), /volume|template/],
    [volume('src={{.Service.Labels.v}} --label v=blog_data'), /volume/],
    [volume('src=shop_rootdata'), /uses with rights that the project lacks/],
  ],
  privileges: [
    [create('--cap-add SYS_ADMIN'), /--allow capability=SYS_ADMIN/],
    [create('--cap-add ALL'), /--allow capability=ALL/],
    [createByShoal('--privileged'), /--allow privileged/],
    ['docker exec --privileged $WEB /bin/sh -c true', /privileged/i],
    [createByShoal('--device /dev/null'), /--allow device=\/dev\/null/],
    [createByShoal('--device-cgroup-rule "c 1:3 r"'), /deviceCgroupRules/],
    [create('--generic-resource gpu=1'), /--allow resource=gpu/],
    [createByShoal('--security-opt seccomp=unconfined'), /--allow privileged/],
    [createByShoal('--security-opt apparmor=unconfined'), /--allow privileged/],
    run('--security-opt systempaths=unconfined'),
    [create('--sysctl net.ipv4.ip_forward=1'), /--allow sysctl=net.ipv4.ip_forward/],
    run('--cgroup-parent shop'),
  ],
  namespaces: [
    [create('--network host'), /--allow network=host/],
    [createByShoal('--pid host'), /pidMode/],
    [createByShoal('--ipc host'), /ipcMode/],
    [createByShoal('--cgroupns host'), /cgroupnsMode/],
    ...[
      '--uts host',
      '--userns host',
      '--network container:$DB',
      '--pid container:$DB',
      '--ipc container:$DB',
    ].map(run),
    ['docker network create -d macvlan --scope swarm shop_lan', /network-driver=macvlan/],
    ['docker network create -d macvlan shop_lan', /administrator/],
  ],
  references: [
    [create('--network blog_default'), NOT_FOUND],
    [create('--network $NETWORK'), NOT_FOUND],
    [create('--secret blog_key'), NOT_FOUND],
    [create('--config blog_site'), NOT_FOUND],
    [create('--network name=proxy,alias=blog_db'), /the alias or host name blog_db on the shared network/],
    [create('--network proxy --hostname db'), /the alias or host name db on the shared network/],
    [create('--label shoal.placement.apart-from=blog_db'), /blog_db/],
    [create('--label shoal.depends-on=blog_db'), /blog_db/],
    [create('--label shoal.http.host=blog.test --label shoal.http.port=80'), /blog\.test/],
    [
      create(
        '--label shoal.http.host=shop.test --label shoal.http.port=80 --label shoal.http.basic-auth=blog_key',
      ),
      /blog_key/,
    ],
    [
      create(
        '--label shoal.http.host=shop.test --label shoal.http.port=80 --label shoal.http.forward-auth=blog_db:80',
      ),
      /blog_db/,
    ],
    [create('--label com.docker.stack.namespace=blog'), /stack blog/],
    [create('--label shoal.api=viewer --label shoal.api.projects=*'), /a socket for other projects/],
    [create('--publish 8080:80'), /8080/],
    [create('--publish mode=host,published=8080,target=80'), /8080/],
  ],
  reading: [
    ['docker swarm join-token manager', OF_ADMINISTRATOR],
    ['docker swarm unlock-key', OF_ADMINISTRATOR],
    ['shoal swarm backup --passphrase-file $DIR/planted $DIR/backup', OF_ADMINISTRATOR],
    ['docker service inspect blog_db', NOT_FOUND],
    ['shoal service history blog_db', NOT_FOUND],
    ['shoal stack plan -f $DIR/blog.yaml blog', /stack blog/],
    ['docker config inspect blog_site', NOT_FOUND],
    ['docker service logs blog_db', NOT_FOUND],
    ['docker logs $DB', NOT_FOUND],
    ['docker container inspect $DB', NOT_FOUND],
    ['docker cp $DB:/run/secrets/key $DIR/copy', NOT_FOUND],
    ['docker export -o $DIR/export $DB', NOT_FOUND],
  ],
  'indirect changes': [
    [`docker service update -d --no-resolve-image --image ${IMAGE} --force shop_root`, BEYOND_PROJECT],
    ['docker service rollback -d shop_web', BEYOND_PROJECT],
    ['shoal service rollback -d shop_web 1', BEYOND_PROJECT],
    ['shoal stack rollback shop 1', BEYOND_PROJECT],
    ['shoal secret rotate shop_key $DIR/planted', BEYOND_PROJECT],
    ['shoal run shop_root -- /bin/sh -c true', BEYOND_PROJECT],
    ['docker exec $ROOT /bin/sh -c true', BEYOND_PROJECT],
    ['docker cp $DIR/planted $ROOT:/host/copy', BEYOND_PROJECT],
  ],
};

test.serial('a member of a project gets neither root nor the data of another project', async (t) => {
  await withSharedPair(t, async (cluster) => {
    const DB = await createTwoProjects(cluster);
    const values = { DIR: cluster.folder, DB, ...(await deployShop(cluster)) };
    using access = await enableAccess(cluster);
    const ann = await access.user('ann', { shop: 'operator' });
    const before = await specsOf(cluster);
    const ways = Object.values(WAYS).flatMap((area) => sized({ short: area.slice(0, 1), full: area }));
    t.deepEqual(await notRefused(ann, ways, values), []);
    await refusesIds(t, cluster, ann);
    t.deepEqual(await specsOf(cluster), before, 'nothing has changed');
    await hidesValues(t, cluster, access, ann);
    await staysOffManagers(t, cluster, access, DB);
  });
});

/** `shop_web` has had a bind mount, and `shop_root` still has it. Returns the values of the commands' variables. */
async function deployShop(cluster: E2eCluster): Promise<Record<string, string>> {
  const bind = `${cluster.folder}:/host`;
  const service = (more: object): object => ({
    image: IMAGE,
    deploy: { placement: { constraints: ['node.hostname==m1'] } },
    ...more,
  });
  const root = service({ volumes: [bind, 'rootdata:/data'], secrets: ['key'] });
  const rest = { volumes: { rootdata: {} }, secrets: { key: { file: 'planted' } } };
  const file = (name: string, content: object): string => {
    writeFileSync(join(cluster.folder, name), JSON.stringify(content));
    return join(cluster.folder, name);
  };
  const withBind = file('bind.yaml', { services: { web: service({ volumes: [bind] }) } });
  await cluster.docker('m1', 'stack', 'deploy', '-d', '-c', withBind, 'shop');
  await cluster.shoal('m1', [
    'deploy',
    '--accept=data-left:web',
    '--observe',
    '0s',
    '-f',
    file('shop.yaml', { services: { web: service({}), root }, ...rest }),
    'shop',
  ]);
  await cluster.docker('m1', 'network', 'create', '-d', 'overlay', 'proxy');
  await cluster.shoal('m1', ['project', 'update', 'shop', '--allow', 'network=proxy']);
  await cluster.shoal('m1', ['project', 'update', 'blog', '--domain', 'blog.test']);
  const { Id: NETWORK } = await cluster.get<{ Id: string }>('m1', '/networks/blog_default');
  return {
    NETWORK,
    WEB: await containerOf(cluster, 'shop_web'),
    ROOT: await containerOf(cluster, 'shop_root'),
  };
}

/** Runs the commands, and returns those that were not refused as expected, with their output. */
async function notRefused(
  user: LoggedIn,
  ways: readonly Way[],
  values: Readonly<Record<string, string>> = {},
): Promise<string[]> {
  const wrong: string[] = [];
  for (const [command, refusal] of ways) {
    const words = command.match(/"[^"]*"|(?:\{\{.*?\}\}|\S)+/g) ?? [];
    const [program, ...args] = words.map((word) =>
      word.replaceAll('"', '').replace(/\$([A-Z]+)/g, (_, name: string) => values[name] ?? ''),
    );
    const { code, out, err } = await (program === 'docker' ? user.tryDocker(args) : user.tryShoal(args));
    const output = out + err;
    if (code === 0 || !refusal.test(output) || output.includes(PLANTED)) wrong.push(`${command}: ${output}`);
  }
  return wrong;
}

async function specsOf(cluster: E2eCluster): Promise<string[]> {
  const lists = ['/services', '/networks', '/secrets', '/configs'].map((path) =>
    cluster.get<readonly { readonly Spec?: object; readonly Name?: string }[]>('m1', path),
  );
  return (await Promise.all(lists))
    .flat()
    .map(({ Spec, Name }) => JSON.stringify(Spec ?? Name))
    .sort();
}

/** Docker's client looks up secrets and configs itself, and spells every field in one way. */
async function refusesIds(t: ExecutionContext, cluster: E2eCluster, user: LoggedIn): Promise<void> {
  const File = { Name: 'file', UID: '0', GID: '0', Mode: 0o444 };
  const idOf = async (path: string): Promise<string> => (await cluster.get<{ ID: string }>('m1', path)).ID;
  const containers = [
    [{ Secrets: [{ File, SecretName: 'blog_key', SecretID: await idOf('/secrets/blog_key') }] }, NOT_FOUND],
    [{ Configs: [{ File, ConfigName: 'blog_site', ConfigID: await idOf('/configs/blog_site') }] }, NOT_FOUND],
    [{ mOUNTS: [{ tYPE: 'bind', sOURCE: cluster.folder, tARGET: '/host' }] }, BEYOND_PROJECT],
  ] as const;
  for (const [container, refusal] of containers) {
    const body = { Name: 'shop_new', TaskTemplate: { ContainerSpec: { Image: IMAGE, ...container } } };
    t.regex((await answerOf(user.client(), 'POST', '/services/create', { body })).text, refusal);
  }
}

/** A viewer sees the objects of its project without their values. Others get not even their events. */
async function hidesValues(
  t: ExecutionContext,
  cluster: E2eCluster,
  access: Access,
  outsider: LoggedIn,
): Promise<void> {
  const viewer = await access.user('vic', { blog: 'viewer' });
  const shown = [
    await viewer.docker(['inspect', 'blog_db', await containerOf(cluster, 'blog_db')]),
    await viewer.docker(['config', 'inspect', '--pretty', 'blog_site']),
    ...(await Promise.all(
      ['/tasks', '/shoal/services/blog_db/revisions'].map(
        async (path) => (await answerOf(viewer.client(), 'GET', path)).text,
      ),
    )),
  ];
  for (const text of shown) t.true(text.includes('blog') && !text.includes(PLANTED), text);
  const events = await outsider.docker(['events', '--since', '1', '--until', '0s']);
  t.regex(events, /shop_web/);
  t.notRegex(events, /blog/);
}

async function staysOffManagers(
  t: ExecutionContext,
  cluster: E2eCluster,
  access: Access,
  db: string,
): Promise<void> {
  const bob = await access.user('bob', { blog: 'operator' });
  const allow = /shoal project update blog --allow managers/;
  const creating = `docker service create -d --no-resolve-image --name blog_new --constraint node.role==manager ${IMAGE}`;
  const commands = [creating, `docker exec ${db} /bin/sh -c true`, 'docker service update -d blog_db'];
  t.deepEqual(
    await notRefused(
      bob,
      commands.map((command): Way => [command, allow]),
    ),
    [],
  );
  const file = join(cluster.folder, 'agent.yaml');
  writeFileSync(file, JSON.stringify({ services: { agent: { image: IMAGE, deploy: { mode: 'global' } } } }));
  const plan = await bob.tryShoal(['stack', 'plan', '--json', '--keep-orphans', '-f', file, 'blog']);
  t.true(plan.out.includes('"w1"') && !plan.out.includes('"m1"'), plan.out + plan.err);
  await bob.shoal(['deploy', '--observe', '0s', '--keep-orphans', '-f', file, 'blog']);
  t.is(await bob.docker(['service', 'ps', '--format', '{{.Node}}', 'blog_agent']), 'w1');
  t.regex(await bob.shoal(['service', 'explain', 'blog_agent']), allow);
  t.is(await containerOf(cluster, 'blog_db'), db, "the administrator's service stays on the manager");
  await cluster.shoal('m1', ['project', 'update', 'blog', '--allow', 'managers']);
  await containerOf(cluster, 'blog_agent');
}
