import test from 'ava';
import { readMessages } from '#deploy/cli/compose/compose-messages.ts';
import type { Translation } from '#deploy/cli/compose/load.ts';
import type { LocalPath } from '#deploy/cli/compose/project.ts';
import { checkServiceSpec } from '#manager/control/service-checks.ts';
import { expandTemplate } from '#proto/types/task-template.ts';
import fc from '#test/support/fast-check.ts';
import { sized } from '#test/support/suite.ts';
import { localFile, specOf, translated, translatedService } from './translated.ts';

const RUNS = { numRuns: sized({ short: 200, full: 5000 }) };
const NAMES = ['web', 'db', 'constructor'];
const SECRET = 'hunter2';
const PATHS = new Map<string, LocalPath>([
  ['/srv/shop/file', localFile(SECRET)],
  ['/srv/shop/empty', localFile('')],
  ['/srv/shop/folder', { kind: 'folder', files: new Map([['ä b/c', localFile('c')]]) }],
]);

const some = (fields: Record<string, fc.Arbitrary<unknown>>): fc.Arbitrary<object> =>
  fc.record(fields, { requiredKeys: [] });
const few = <T>(item: fc.Arbitrary<T>): fc.Arbitrary<T[]> => fc.array(item, { maxLength: 2 });
const name = fc.constantFrom(...NAMES);

/** Services of Compose's long form. `value` gives the valid values of a key, or also others. */
function services(value: (...valid: string[]) => fc.Arbitrary<string>): fc.Arbitrary<object> {
  const mount = fc.record({
    type: fc.constantFrom('bind', 'volume'),
    source: fc.constantFrom(...PATHS.keys()),
    target: fc.constantFrom('/a', '/a/b', '/relative'),
    read_only: fc.boolean(),
  });
  const port = fc.record({
    target: value('80'),
    published: value('', '8000-8002'),
    host_ip: value('', '127.0.0.1', '::'),
  });
  const service = some({
    restart: value('no', 'always', 'on-failure:2'),
    cpus: value('0.5', '2'),
    mem_limit: value('67108864'),
    memswap_limit: value('-1', '134217728'),
    shm_size: value('1024'),
    scale: value('0', '2'),
    stop_grace_period: value('1m30s', '1.5s'),
    platform: value('linux/amd64', 'arm64'),
    network_mode: value('host', 'none', 'bridge'),
    runtime: value('runc', 'nvidia'),
    gpus: few(some({ count: value('-1', '2'), driver: value('nvidia', 'amd') })),
    devices: few(value('/dev/a', '/dev/a:/dev/b:r')),
    tmpfs: fc.array(value('/run', '/run:size=1m,mode=1777,uid=1'), { maxLength: 1 }),
    cap_add: few(value('all', 'net_admin')),
    extra_hosts: few(value('a=10.0.0.1')),
    security_opt: few(value('seccomp=unconfined', 'label:disable')),
    ulimits: some({ nofile: fc.oneof(value('10'), fc.record({ soft: value('1'), hard: value('-1') })) }),
    healthcheck: some({ interval: value('5s'), retries: value('3'), disable: fc.boolean() }),
    environment: some({ A: value('{{.Task.Slot}}', '{{').map((text) => SECRET + text) }),
    secrets: fc.array(fc.record({ source: name, mode: value('0440', '256') }), { maxLength: 1 }),
    ports: few(port),
    volumes: few(mount),
    volumes_from: few(name),
    links: few(name),
    depends_on: fc.dictionary(
      name,
      fc.record({ condition: value('service_healthy', 'service_completed_successfully') }),
      { maxKeys: 2 },
    ),
    deploy: some({
      mode: value('global', 'replicated-job'),
      update_config: some({ delay: value('1s'), failure_action: fc.constant('rollback') }),
    }),
  });
  return fc.dictionary(
    name,
    service.map((keys) => ({ image: 'app:1', ...keys })),
    { minKeys: 1 },
  );
}

function translateAll(all: object): Translation {
  const secrets = {
    web: { environment: 'SET' },
    db: { environment: 'UNSET' },
    constructor: { file: '/srv/shop/file' },
  };
  const relativeBinds = new Map(NAMES.map((each) => [each, new Set(['/relative'])]));
  return translated(
    { services: all, secrets },
    { relativeBinds, paths: PATHS, variables: new Map([['SET', SECRET]]) },
  );
}

test('translate: valid keys give specs that the managers accept, whose configs and secrets are in the stack', async (t) => {
  await fc.assert(
    fc.property(services(fc.constantFrom), (all) => {
      const { stack } = translateAll(all);
      const sent = [...(stack.Secrets ?? []), ...(stack.Configs ?? [])].map(({ Name }) => Name);
      t.is(new Set(sent).size, sent.length);
      for (const each of Object.keys(all)) {
        const spec = specOf(stack, each);
        const { secrets = [], configs = [], ...container } = spec.task.container;
        checkServiceSpec({ ...spec, task: { ...spec.task, container } });
        for (const reference of [...secrets, ...configs]) t.true(sent.includes(reference.name));
      }
    }),
    RUNS,
  );
});

test('translate: any text gives a result, and no message has the value of a secret or variable', async (t) => {
  const anyText = (...valid: string[]): fc.Arbitrary<string> =>
    fc.oneof(fc.constantFrom(...valid), fc.string(), fc.constantFrom('-5', '1e99', '1-99999', '{{.Node.X}}'));
  await fc.assert(
    fc.property(services(anyText), (all) => {
      const { problems, warnings, stack } = translateAll(all);
      t.is(stack.Services.length, Object.keys(all).length);
      t.true(
        [...problems, ...warnings].every(
          ({ Key, Message }) => Key !== undefined && !Message.includes(SECRET),
        ),
      );
    }),
    RUNS,
  );
});

test("translate: a variable without Swarm's templates reaches the task as it is", async (t) => {
  const facts = {
    service: { id: 's', name: 's' },
    node: { id: 'n', hostname: 'n' },
    task: { id: 't', slot: 1 },
  };
  const text = fc.string({
    unit: fc.constantFrom('{{', '}}', '{', '-', ' ', '.', 'Name', 'end', '$', '\n', '/*'),
  });
  await fc.assert(
    fc.property(text, (A) => {
      const [entry = ''] = translatedService({ environment: { A } }).spec.task.container.env ?? [];
      t.is(expandTemplate(entry, facts, 'env'), `A=${A}`);
    }),
    RUNS,
  );
});

test('messages: an error of Compose loses the value that it quotes', async (t) => {
  const starts = [
    'line 2: unterminated quoted value "',
    'unexpected character "$" in variable name "',
    'Invalid template: "',
  ];
  await fc.assert(
    fc.property(fc.constantFrom(...starts), fc.string({ unit: 'binary-ascii' }), (start, text) => {
      t.false(
        readMessages(`failed to read .env: ${start}${text}${SECRET}\n${SECRET}`).error.includes(SECRET),
      );
    }),
    RUNS,
  );
});
