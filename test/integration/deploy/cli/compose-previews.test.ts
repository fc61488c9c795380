import { execFileSync } from 'node:child_process';
import { globSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { ComposeFiles } from '#deploy/cli/compose/compose-files.ts';
import { type LoadedStack, loadStack } from '#deploy/cli/compose/load.ts';
import { parseModel } from '#deploy/cli/compose/parse-output.ts';
import { projectNameOf } from '#deploy/cli/compose/project-files.ts';
import { recipesOf } from '#deploy/cli/stack/build/recipe.ts';
import { portableRecipe } from '#deploy/cli/stack/build/sources.ts';
import { archiveOf } from '#deploy/cli/stack/folders/send-folders.ts';
import { decodeBody } from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { trackAll } from '#test/support/git.ts';
import { COMPOSE_ENV, writeProject } from './compose-project.ts';

const PRODUCTION = `
services:
  web:
    build: {context: ., args: {API: "https://api.shop.test/v1"}, cache_to: [shop-cache]}
    image: shoal.internal/shop/web
    ports: ["80:80"]
    environment: {SITE: "https://Shop.test/", FROM: "mail@shop.test", OTHER: "myshop.test"}
    labels: {shoal.http.host: "shop.test", shoal.http.port: 80, shoal.http.certificate: tls,
      shoal.http.www.host: www.shop.test, shoal.http.www.redirect-to: "https://shop.test"}
    deploy: {replicas: 4, labels: {shoal.autoscale.max: 9, shoal.autoscale.requests: 5/s}}
    depends_on: [api]
    networks: [default, proxy]
  api:
    image: api:1
    labels: {shoal.http.host: api.shop.test, shoal.http.port: 80}
    volumes: ["data:/data"]
    secrets: [stripe, own]
  report:
    image: api:1
    deploy: {mode: replicated-job, labels: {shoal.schedule: "@daily"}}
networks: {proxy: {external: true}, default: {name: fixed, ipam: {config: [{subnet: 10.9.0.0/24}]}}}
volumes: {data: {name: shop-data, driver_opts: {type: nfs, o: addr=10.0.0.1, device: ":/data"}}}
secrets: {stripe: {external: true, name: stripe-live}, own: {name: fixed, file: own}, tls: {file: own}}
`;

test('preview: the files of production get hosts, data and secrets of their own', async (t) => {
  const override = 'services: {api: {environment: {SELF: "$SHOAL_PREVIEW_URL/x"}}}';
  const cwd = writeProject(t, {
    'compose.yaml': PRODUCTION,
    'compose.preview.yaml': override,
    own: 'x',
    Dockerfile: '',
  });
  const preview = { name: 'x', of: 'shop', project: 'default', domain: 'p.test', httpsPort: 443 };
  const { stack, builds, problems } = await loadStack({ cwd, env: COMPOSE_ENV, name: 'shop-x', preview });
  t.deepEqual(problems, []);
  const [api, report, web] = stack.Services.map((json) => decodeBody(serviceSpec, json));
  t.deepEqual(
    routesOf(web).map(({ hosts, redirectTo, certificateSecret }) => [hosts, redirectTo ?? certificateSecret]),
    [
      [['shop-x.p.test'], undefined],
      [['shop-x--www.p.test'], 'https://shop-x.p.test'],
    ],
  );
  t.deepEqual(
    web?.task.container.env?.filter((each) => !each.startsWith('SHOAL')),
    ['FROM=mail@shop.test', 'OTHER=myshop.test', 'SITE=https://shop-x.p.test/'],
  );
  t.like(web, {
    mode: { replicas: 1 },
    endpoint: { ports: undefined },
    labels: { 'shoal.autoscale.idle': '15m', 'shoal.autoscale.max': undefined },
  });
  t.like(builds[0], {
    image: 'shop/web',
    build: { args: { API: 'https://shop-x--api.p.test/v1' }, cache_to: undefined },
  });
  t.like(api, { labels: { 'shoal.autoscale.idle': undefined } }, 'web calls it without a route');
  t.true(api?.task.container.env?.includes('SELF=https://shop-x.p.test/x'));
  t.like(api?.task.container.mounts?.[0], { source: 'shop-x_data', volume: { driver: undefined } });
  t.deepEqual(
    api?.task.container.secrets?.map(({ name }) => name),
    ['shop-x_own', 'shop.preview.stripe'],
  );
  t.like(report?.labels, { 'shoal.schedule.suspend': 'true' });
  t.deepEqual(
    stack.Networks?.map(({ Name, IPAM }) => [Name, IPAM]),
    [
      ['shop-x_default', undefined],
      ['shop-x_proxy', undefined],
    ],
  );
  t.deepEqual(
    stack.Secrets?.map(({ Name }) => Name),
    ['shop-x_own'],
  );
});

function loadPreview(cwd: string, env = {}): Promise<LoadedStack> {
  const preview = { name: 'x', of: 'shop', project: 'default', httpsPort: 443 };
  return loadStack({ cwd, env: { ...COMPOSE_ENV, ...env }, name: 'shop-x', preview });
}

/** Returns all text that a deployment sends, apart from builds. */
function sentBy({ stack, uploads }: LoadedStack): string {
  const configs = (stack.Configs ?? []).map(({ Data }) => Buffer.from(String(Data), 'base64'));
  const archives = uploads.flatMap(({ entries }) => [...archiveOf(entries, () => undefined)]);
  return JSON.stringify(stack.Services) + Buffer.concat([...configs, ...archives]).toString('latin1');
}

const FOLDERS = ['small', 'large', 'written', 'owned', 'context', 'extra'];
const WITH_FOLDERS = `
services:
  web:
    build: {context: context, dockerfile_inline: "FROM scratch\\nCOPY . /", additional_contexts: {extra: ./extra}}
    environment: {PASSWORD: "$\{PASSWORD:-}"}
    volumes: ["./small:/s:ro", "./large:/l:ro", "./written:/w", "./exports:/e:ro", "./dumps:/d:ro",
      {type: bind, source: ./owned, target: /o, x-shoal-path: files}]
`;

for (const hasGit of [true, false])
  test(`preview: folders, builds and .env give it only what Git tracks, with Git: ${hasGit}`, async (t) => {
    const inFolders = (name: string, text: string): Record<string, string> =>
      Object.fromEntries(FOLDERS.map((folder) => [`${folder}/${name}`, `${text} ${folder}`]));
    const cwd = writeProject(t, {
      ...{ 'compose.yaml': WITH_FOLDERS, '.gitignore': 'ignored\nclone\nexports\ndumps\n.env\n' },
      ...{ ...inFolders('code', 'tracked'), ...inFolders('new', 'planted') },
      ...{ ...inFolders('ignored/a', 'planted'), ...inFolders('clone/a', 'planted') },
      ...{ 'large/video': 'x'.repeat(2e6), 'dumps/all': 'planted'.repeat(3e5) },
      ...{ 'exports/a': 'planted', '.env': 'PASSWORD=planted' },
    });
    symlinkSync('../exports/a', join(cwd, 'small/link'));
    if (hasGit) {
      trackAll(cwd);
      execFileSync('git', ['rm', '-q', '--cached', ...FOLDERS.map((folder) => `${folder}/new`)], { cwd });
      for (const folder of FOLDERS) trackAll(join(cwd, folder, 'clone'));
    }
    const loaded = await loadPreview(cwd);
    t.deepEqual(loaded.problems, []);
    t.false(sentBy(loaded).includes('planted'));
    t.deepEqual(
      FOLDERS.filter((folder) => sentBy(loaded).includes(`tracked ${folder}`)),
      hasGit ? ['small', 'large', 'written', 'owned'] : [],
    );
    const [recipe] = recipesOf(loaded.builds).map((each) => portableRecipe(each, writeProject(t, {}), false));
    for (const context of [recipe?.build.context, recipe?.build.additional_contexts?.['extra']])
      t.deepEqual(
        globSync('**', { cwd: String(context) }).filter((name) => name !== '.'),
        hasGit ? ['code'] : [],
      );
    t.regex(JSON.stringify(loaded.warnings), /does not read \.\/\.env.*\.\/exports is empty/);
  });

test('preview: single files must be tracked, and secrets of builds be its own or shared', async (t) => {
  const compose = `
services:
  web:
    build: {dockerfile_inline: FROM scratch, secrets: [npm, pip, gem]}
    env_file: [tracked.env, $OTHER]
    volumes: ["./a.private:/a:ro", "./b.private:/b", "./link:/c:ro", "./tracked.env:/d:ro"]
    configs: [site]
configs: {site: {file: site.private}}
secrets: {npm: {file: a.private}, pip: {file: a.private}, gem: {file: a.private}}
x-shoal-shared-secrets: [pip]`;
  const cwd = writeProject(t, {
    ...{ 'compose.yaml': compose, 'compose.preview.yaml': 'secrets: {gem: {file: b.private}}' },
    ...{ '.gitignore': '*.private', 'tracked.env': 'A=1', 'env.private': 'B=1' },
    ...{ 'a.private': 'a', 'b.private': 'b', 'site.private': 'site' },
  });
  symlinkSync('a.private', join(cwd, 'link'));
  trackAll(cwd);
  const { problems } = await loadPreview(cwd, { OTHER: join(cwd, 'env.private') });
  t.deepEqual(
    problems.map(({ Key, Message }) => `${Key} ${/\.\/\S+|^npm/.exec(Message)}`),
    [
      'configs.site ./site.private',
      ...['volumes ./a.private', 'volumes ./b.private', 'volumes ./link'],
      ...['env_file ./env.private', 'build.secrets npm'],
    ],
  );
  t.regex(problems[1]?.Message ?? '', /\.\/a\.private is not one/);
  t.regex(problems[3]?.Message ?? '', /\.\/link leads to \.\/a\.private, which is not one/);
});

test('preview: a URL with a password for an outside server must be overridden or shared', async (t) => {
  const compose = `
x-shoal-shared-secrets: [SHARED]
services:
  db: {image: db, networks: {default: {aliases: [db.inner]}}}
  web:
    build: {context: ., args: {BUILT: "$LIVE", OWN_ARG: "$LIVE"}}
    env_file: web.env
    environment: {DATABASE_URL: "$LIVE", OWN: "$LIVE", SHARED: "$LIVE", PUBLIC: "https://key@a.test:1/b:c@d.test",
      INNER: "pg://u:p@db:5432,db.inner,127.0.0.1/x", SET: "mongodb://u:p@db,[fd00::1]:1"}`;
  const override = 'services: {web: {build: {args: {OWN_ARG: $TEST}}, environment: [OWN=$TEST]}}';
  const cwd = writeProject(t, {
    'compose.yaml': compose,
    'compose.preview.yaml': override,
    'web.env': 'CACHE=redis://:hidden@10.1.0.5:6379',
    Dockerfile: '',
  });
  trackAll(cwd);
  const env = { LIVE: 'postgres://shop:hid@den@db.shop.test/shop', TEST: 'postgres://u:p@test.shop.test' };
  const { problems } = await loadPreview(cwd, env);
  t.deepEqual(problems.map(({ Key, Message }) => `${Key} ${Message.split(',')[0]}`).sort(), [
    'build.args BUILT has a password for db.shop.test',
    'environment CACHE has a password for 10.1.0.5',
    'environment DATABASE_URL has a password for db.shop.test',
    'environment SET has a password for [fd00::1]',
  ]);
});

test('preview: says that it has skipped .env and dropped the ports', async (t) => {
  const compose = `services: {web: {image: web, ports: ["8080:80"], environment: {A: "$\{DBPW:?}"}}}`;
  const cwd = writeProject(t, { 'compose.yaml': compose, '.env': 'DBPW=live' });
  await t.throwsAsync(loadPreview(cwd), { message: /DBPW.*does not read \.\/\.env/s });
  const { warnings } = await loadPreview(cwd, { DBPW: 'test' });
  t.regex(JSON.stringify(warnings), /no service has a route, and Shoal drops the published ports/);
});

test("project's name: is that of Compose, without running it", async (t) => {
  const services = 'services: {web: {image: web}}\n';
  const projects: Record<string, string>[] = [
    { 'compose.yaml': services },
    { 'docker-compose.yml': `name: "store" # why\r\n${services}` },
    { 'compose.yaml': `name: a\n${services}`, 'compose.override.yaml': 'name: b' },
    { 'compose.yaml': `name: a\n${services}`, '.env': 'export COMPOSE_PROJECT_NAME="from-env"' },
    { 'compose.yaml': `name: x-$\{STAGE:-dev}-$KIND\n${services}`, '.env': 'KIND=web' },
    { 'compose.yaml': '{"name": "json", "services": {"web": {"image": "web"}}}' },
    { 'compose.yaml': `name: x$UNSET\n${services}` },
    { 'compose.yaml': `x-n: &n alias\nname: *n\n${services}` },
    { 'compose.yaml': `name: a\n${services}---\nname: second\n` },
    { 'compose.yaml': services, '.env': 'STAGE=test\nCOMPOSE_PROJECT_NAME=shop-$STAGE' },
    { 'below/other.yaml': services, '.env': 'COMPOSE_FILE=below/other.yaml' },
    { 'other.yaml': `name: other\n${services}`, '.env': 'COMPOSE_FILE=other.yaml' },
  ];
  for (const files of projects) {
    const opts = { cwd: writeProject(t, files), env: COMPOSE_ENV };
    t.is(
      projectNameOf(opts),
      parseModel((await (await ComposeFiles.open(opts)).config()).stdout).name,
      JSON.stringify(files),
    );
  }
  t.is(projectNameOf({ cwd: writeProject(t, {}), env: COMPOSE_ENV }), undefined);
});
