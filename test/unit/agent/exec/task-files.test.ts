import test from 'ava';
import { TaskFiles } from '#agent/exec/container/task-files.ts';
import { type TaskContext, TemporaryError } from '#agent/exec/executor.ts';
import type { AssignedSecretOrConfig } from '#proto/types/assignments.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import type { ContainerSpec, SecretOrConfigReference } from '#proto/types/specs.ts';

function provided(files: Readonly<Record<string, string>>, template = true): TaskFiles {
  const known = new TaskFiles();
  const entries = Object.entries(files).map(([id, text]): [SecretOrConfigId, AssignedSecretOrConfig] => [
    id as SecretOrConfigId,
    { id: id as SecretOrConfigId, data: Buffer.from(text), template },
  ]);
  known.provide(new Map(entries));
  return known;
}

function reference(id: string, target: string, owner = '0'): SecretOrConfigReference {
  return {
    id: id as SecretOrConfigId,
    name: id,
    target: { name: target, uid: owner, gid: '0', mode: 0o400 },
  };
}

function contextOf(container: Partial<ContainerSpec>): TaskContext {
  return {
    task: { id: 'task1', serviceId: 'svc1', slot: 2, networks: [] },
    revision: { serviceName: 'web', task: { container: { image: 'web:1', ...container } } },
    node: { nodeId: 'node1', hostname: 'alpha' },
    networks: [],
  } as unknown as TaskContext;
}

test('files: relative targets are below /run/secrets for secrets and below / for configs', (t) => {
  const files = provided({ a: 'x', b: 'y' }).of(
    contextOf({
      secrets: [reference('a', 'password', '1000'), reference('a', '/etc/key')],
      configs: [reference('b', 'site.conf')],
    }),
  );
  t.deepEqual(
    files.map(({ destination, uid, mode }) => [destination, uid, mode]),
    [
      ['/run/secrets/password', 1000, 0o400],
      ['/etc/key', 0, 0o400],
      ['/site.conf', 0, 0o400],
    ],
  );
});

test('files: a template can use the task, its environment and its other files', (t) => {
  const [file] = provided({
    conf: '{{.Service.Name}}.{{.Task.Slot}} {{env "MODE"}}{{env "NONE"}} {{secret "password"}} {{config "part"}}',
    pass: 's3cr3t',
    part: 'shared',
  })
    .of(
      contextOf({
        env: ['MODE=fast'],
        configs: [reference('conf', '/c'), reference('part', 'part')],
        secrets: [reference('pass', 'password')],
      }),
    )
    .slice(1);
  t.is(Buffer.from(file?.data ?? []).toString(), 'web.2 fast s3cr3t shared');
});

test('files: without the template option the data stays as it is, also when it is not text', (t) => {
  const data = Uint8Array.of(0xff, 0x7b, 0x7b, 0x00);
  const files = new TaskFiles();
  files.provide(new Map([['a' as SecretOrConfigId, { id: 'a' as SecretOrConfigId, data, template: false }]]));
  t.deepEqual(files.of(contextOf({ secrets: [reference('a', 'a')] }))[0]?.data, data);
});

test('files: a file that has not arrived is a temporary error', (t) => {
  const missing = contextOf({ secrets: [reference('a', 'a')] });
  t.throws(() => provided({}).of(missing), { instanceOf: TemporaryError, message: /^a has not arrived/ });
});

test('files: the error of an invalid template does not contain the secret', (t) => {
  const broken = contextOf({ secrets: [reference('a', 'a')] });
  const { message } = t.throws(() => provided({ a: 's3cr3t {{ .Nothing }}' }).of(broken)) ?? {};
  t.is(message, 'a is not a valid template for this task');
});

test('files: an owner must be a number', (t) => {
  const named = contextOf({ secrets: [reference('a', 'a', 'www-data')] });
  t.throws(() => provided({ a: 'x' }).of(named), { message: 'a: owner "www-data" must be a numeric id' });
});
