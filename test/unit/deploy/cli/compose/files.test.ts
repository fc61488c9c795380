import test from 'ava';
import type { LocalPath } from '#deploy/cli/compose/project.ts';
import { executeTemplate } from '#proto/go-template/execute.ts';
import { localFile, placesOf, specOf, translated, translatedService } from './translated.ts';

/** Translates a service with a relative bind of ./conf at /etc/app. */
function withBind(
  found: LocalPath,
  more: object = {},
  others: readonly object[] = [],
): ReturnType<typeof translatedService> {
  return translatedService(
    { volumes: [{ type: 'bind', source: '/srv/shop/conf', target: '/etc/app', ...more }, ...others] },
    {},
    { relativeBinds: new Map([['web', new Set(['/etc/app'])]]), paths: new Map([['/srv/shop/conf', found]]) },
  );
}

const FOLDER: LocalPath = {
  kind: 'folder',
  files: new Map([
    ['a.ini', localFile('a')],
    ['sub/b.ini', localFile('b')],
  ]),
};

test('relative bind: a file becomes a config, with a warning unless it is read-only', (t) => {
  const { stack, spec, warnings } = withBind(localFile('text'), { read_only: true });
  t.like(stack.Configs, [{ Name: spec.task.container.configs?.[0]?.name, Data: btoa('text') }]);
  t.is(spec.task.container.mounts, undefined);
  t.deepEqual(warnings, []);
  t.regex(
    withBind(localFile('text')).warnings[0]?.Message ?? '',
    /^\.\/conf is a copy for each replica\. .* stays on its node/,
  );
});

test('relative bind: a script stays executable, and a private file keeps its owner', (t) => {
  const targetOf = (mode: number): unknown =>
    withBind(localFile('x', mode)).spec.task.container.configs?.[0]?.target;
  t.deepEqual(targetOf(0o100775), { name: '/etc/app', uid: '0', gid: '0', mode: 0o755 });
  t.deepEqual(targetOf(0o100600), { name: '/etc/app', uid: '1000', gid: '100', mode: 0o600 });
});

test('relative bind: an empty file becomes a template that yields nothing', (t) => {
  const [config] = withBind(localFile('')).stack.Configs ?? [];
  t.deepEqual(config?.['Templating'], { Name: 'golang' });
  t.is(executeTemplate(atob(config?.['Data'] as string), {}), '');
});

test("relative bind: a read-only folder hides the image's files, and yields to mounts inside it", (t) => {
  const filesOf = ({ spec }: ReturnType<typeof withBind>): unknown =>
    spec.task.container.configs?.map(({ target }) => target?.name);
  const alone = withBind(FOLDER, { read_only: true });
  t.deepEqual(filesOf(alone), ['/etc/app/a.ini', '/etc/app/sub/b.ini']);
  t.deepEqual(alone.spec.task.container.mounts, [
    { type: 'tmpfs', target: '/etc/app', readOnly: true, tmpfs: { mode: 0o755 } },
  ]);
  t.deepEqual(filesOf(withBind(FOLDER, { read_only: true }, [{ type: 'tmpfs', target: '/etc/app/sub' }])), [
    '/etc/app/a.ini',
  ]);
});

test('bind: create_host_path has the default of the Compose that printed it', (t) => {
  const creates = (bind: object | undefined, createsHostPaths: boolean): boolean =>
    translatedService(
      { volumes: [{ type: 'bind', source: '/a', target: '/a', bind }] },
      {},
      { createsHostPaths },
    ).spec.task.container.mounts?.[0]?.bind?.createMountpoint ?? false;
  t.deepEqual([creates({ create_host_path: true }, false), creates({}, true)], [true, true]);
  t.deepEqual(
    [creates({}, false), creates({ create_host_path: false }, true), creates(undefined, true)],
    [false, false, false],
  );
});

test('volumes_from: shares named and anonymous volumes, unless the service has that target', (t) => {
  const volumes = [
    { type: 'volume', source: 'data', target: '/data' },
    { type: 'volume', target: '/html' },
    { type: 'volume', target: '/own' },
  ];
  const web = { image: 'web', volumes_from: ['app:ro'], volumes: [{ type: 'tmpfs', target: '/own' }] };
  const { stack } = translated({ services: { app: { image: 'app', volumes }, web } });
  const [data, html] = specOf(stack, 'app').task.container.mounts ?? [];
  t.regex(html?.source ?? '', /^shop_app-\w{8}$/);
  t.deepEqual(specOf(stack, 'web').task.container.mounts, [
    { ...data, readOnly: true },
    { ...html, readOnly: true },
    { type: 'tmpfs', target: '/own' },
  ]);
});

test('volumes_from: ro counts beside other modes, and an unknown mode is refused', (t) => {
  const app = { image: 'app', volumes: [{ type: 'volume', source: 'data', target: '/data' }] };
  const withMode = (mode: string) =>
    translated({ services: { app, web: { image: 'web', volumes_from: [`app:${mode}`] } } });
  const isReadOnly = (mode: string) =>
    specOf(withMode(mode).stack, 'web').task.container.mounts?.[0]?.readOnly;
  t.deepEqual(['ro,z', 'Z,ro', 'rw'].map(isReadOnly), [true, true, undefined]);
  for (const mode of ['readonly', 'RO', 'ro:z'])
    t.deepEqual(placesOf(withMode(mode).problems), ['web volumes_from']);
});

test('targets: two mounts at one path are refused, however the path is spelled', (t) => {
  const volumes = [{ type: 'volume', target: '/data' }];
  const problemsOf = (tmpfs: string[]) =>
    translated({ services: { web: { image: 'web', volumes, tmpfs } } }).problems.map(
      ({ Message }) => Message,
    );
  for (const path of ['/data', '/data/', '/run/../data:size=1m'])
    t.deepEqual(problemsOf([path]), [
      'expected one mount at /data, found 2: remove one, or change its target',
    ]);
  t.deepEqual(problemsOf(['/data/tmp', '/database']), []);
});

test('targets: nothing can be mounted inside a mounted file, a secret or a config', (t) => {
  const data = { key: { external: true } };
  const problemsOf = (service: object) =>
    placesOf(
      translated({ services: { web: { image: 'web', ...service } }, secrets: data, configs: data }).problems,
    );
  const key = [{ source: 'key' }];
  t.deepEqual(problemsOf({ secrets: key, tmpfs: ['/run/secrets/key/x'] }), ['web volumes']);
  t.deepEqual(problemsOf({ configs: key, secrets: [{ source: 'key', target: '/key/x' }] }), ['web volumes']);
  t.deepEqual(problemsOf({ secrets: key, configs: key, tmpfs: ['/run', '/keys'] }), []);
  const { problems } = withBind(localFile('text'), {}, [{ type: 'volume', target: '/etc/app/x' }]);
  t.regex(problems[0]?.Message ?? '', /above \/etc\/app\/x, but \/etc\/app is a mounted file/);
});

test('tmpfs: options are translated, and a mode for another owner is left out', (t) => {
  const { spec, warnings } = translatedService({
    tmpfs: ['/a:size=1m,mode=770,exec', '/b:uid=1000,mode=0700'],
  });
  t.deepEqual(spec.task.container.mounts, [
    { type: 'tmpfs', target: '/a', tmpfs: { sizeBytes: 2 ** 20, mode: 0o770, options: [['exec']] } },
    { type: 'tmpfs', target: '/b' },
  ]);
  t.deepEqual(placesOf(warnings), ['web tmpfs']);
});

test('secrets: come from files and variables; those of builds and external ones are not sent', (t) => {
  const { stack, spec, builds, problems } = translatedService(
    {
      build: { context: '/srv/shop', secrets: [{ source: 'npm', target: 'token' }] },
      secrets: [
        { source: 'key', target: '/run/secrets/key', mode: '0440' },
        { source: 'password', 'x-shoal-environment': 'PASSWORD' },
        { source: 'shared', mode: 256 },
      ],
    },
    {
      secrets: {
        key: { name: 'shop_key', file: '/srv/shop/key' },
        npm: { name: 'shop_npm', environment: 'NPM' },
        password: { name: 'own-name', environment: 'DB' },
        shared: { name: 'shared', external: true },
      },
    },
    {
      paths: new Map([['/srv/shop/key', localFile('k')]]),
      variables: new Map([
        ['DB', 'p'],
        ['NPM', 'n'],
      ]),
    },
  );
  t.deepEqual(problems, []);
  t.deepEqual(
    stack.Secrets?.map(({ Name, Data }) => [Name, Data]),
    [
      ['shop_key', btoa('k')],
      ['own-name', btoa('p')],
    ],
  );
  t.like(spec.task.container.secrets, [
    { name: 'own-name', environment: { name: 'PASSWORD' } },
    { name: 'shared', target: { name: 'shared', mode: 0o400 } },
    { name: 'shop_key', target: { name: 'key', mode: 0o440 } },
  ]);
  t.deepEqual(builds[0]?.secrets, [{ id: 'token', value: 'n' }]);
});

test('names: those that Compose has derived follow a stack with capital letters', (t) => {
  const { stack, spec } = translatedService(
    {
      volumes: ['own', 'fixed', 'outside'].map((source) => ({
        type: 'volume',
        source,
        target: `/${source}`,
      })),
    },
    {
      volumes: {
        own: { name: 'shop_own' },
        fixed: { name: 'f' },
        outside: { name: 'shop_outside', external: true },
      },
    },
    { stack: 'Shop' },
  );
  t.deepEqual(
    spec.task.container.mounts?.map(({ source }) => source),
    ['Shop_own', 'f', 'shop_outside'],
  );
  t.deepEqual(stack.ExternalVolumes, ['shop_outside']);
});
