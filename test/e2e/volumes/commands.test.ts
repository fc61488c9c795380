import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { VolumeView } from '#proto/api/volumes.ts';
import { troublesOf } from '#test/support/e2e/troubles.ts';
import { JOURNAL_IMAGE, otherWorker, VolumeLab } from '#test/support/e2e/volume-lab.ts';
import { releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { dropArriving } from '../../chaos/links.ts';

/* Volumes as an operator sees them, through `docker` and `shoal`. Each test has services and volumes of its own. */

const STACK = `services:
  db:
    image: ${JOURNAL_IMAGE}
    environment: { NODE: "{{.Node.Hostname}}" }
    volumes: [data:/data]
    deploy: { placement: { constraints: [node.role==worker] } }
volumes:
  data:
`;

let lab: VolumeLab;

test.before(async () => {
  lab = await VolumeLab.open('vol');
  await lab.buildImage();
});

test.afterEach.always(async (t) => {
  if (!t.passed) for (const trouble of await troublesOf(lab.swarm.cluster.nodes)) t.log(trouble);
  for (const { ID } of await lab.swarm.client('m1').call<{ ID: string }[]>('GET', '/services'))
    await lab.swarm.client('m1').call('DELETE', `/services/${ID}`);
});

test.after.always(() => lab[Symbol.asyncDispose]());

test.serial('drain: the data moves with its task, and ls and inspect show where it is', async (t) => {
  await lab.create('db');
  const { node: source } = await lab.running('db');
  const target = otherWorker(source);
  t.teardown(() => lab.shoal(`node activate ${source}`).then(() => undefined));
  t.regex(await lab.shoal('volume ls'), new RegExp(`^db +${source} +ready +1 .*db$`, 'm'));

  const printed = await lab.shoal(`node drain ${source}`);

  t.regex(printed, new RegExp(`Volume db is now on ${target}.*Service db runs on ${target}.$`, 's'));
  t.like(await lab.running('db'), { node: target, journal: [source, target] });
  const [volume] = JSON.parse(await lab.shoal('volume inspect db')) as VolumeView[];
  t.like(volume, { Node: target, State: 'ready', Generation: 2, Users: [{ Service: 'db', Bound: true }] });
});

releaseTest(
  'move: a slow one shows in ps and can be cancelled; the command outlasts a restart of the manager',
  async (t) => {
    await lab.create('big');
    const { node: source, container } = await lab.running('big');
    const target = otherWorker(source);
    await lab.docker(source, 'exec', container, 'dd', 'if=/dev/urandom', 'of=/data/blob', 'bs=1M', 'count=2');

    const cancelled = t.throwsAsync(lab.shoal(`volume move big ${target} --rate 1K`), {
      message: /exit 1:.*cancel/s,
    });
    await waitFor('ps shows the move', async () =>
      (await lab.shoal('service ps big')).includes(`volume big: moving to ${target}: copying`),
    );
    await lab.shoal('volume cancel big');
    await cancelled;
    t.like(await lab.running('big'), { container }, 'the task was not stopped');

    const moved = lab.shoal(`volume move big ${target} --rate 500K`);
    await waitFor('the move has begun', async () => {
      const { Operation, Node } = await lab.volume('big');
      return Operation !== undefined || Node === target;
    });
    await lab.swarm.kill('m1');
    await lab.swarm.start('m1');
    t.regex(
      await moved,
      new RegExp(`Volume big has moved to ${target}.*Service big runs on ${target}.$`, 's'),
    );
    t.like(await lab.running('big'), { node: target, journal: [source, target] });
  },
);

test.serial(
  'stack rm and prune keep the data; volume rm deletes it, and the next deployment starts afresh',
  async (t) => {
    const file = join(lab.folder, 'stack.yml');
    writeFileSync(file, STACK);
    const deploy = async () => {
      await lab.docker('m1', 'stack', 'deploy', '--detach=true', '-c', file, 'shop');
      return await lab.running('shop_db');
    };
    const removeStack = async (): Promise<void> => {
      await lab.docker('m1', 'stack', 'rm', 'shop');
      await lab.untilUnused('shop_data');
      await waitFor(
        'the network is gone',
        async () => !(await lab.docker('m1', 'network', 'ls')).includes('shop'),
      );
    };
    const { node } = await deploy();
    await t.throwsAsync(lab.shoal('volume rm --yes shop_data'), { message: /shop_db/ });

    await lab.docker('m1', 'service', 'scale', '-d', 'shop_db=0');
    await waitFor(
      'no container is left',
      async () => (await lab.docker(node, 'ps', '-aq', '-f', 'name=shop_db')) === '',
    );
    t.notRegex(await lab.docker(node, 'volume', 'prune', '-f', '--filter', 'all=1'), /shop_data/);
    await removeStack();
    t.like(await deploy(), { node, journal: [node, node] });

    await removeStack();
    t.regex(await lab.shoal('volume rm shop_data'), /^shop_data\nWarning: there is no terminal and no --yes/);
    t.notRegex(await lab.docker(node, 'volume', 'ls', '-q'), /shop_data/);
    const second = await deploy();
    t.deepEqual(second.journal, [second.node]);

    await removeStack();
    await waitFor('docker removes the volume', () => lab.docker(second.node, 'volume', 'rm', 'shop_data'));
    const third = await deploy();
    t.deepEqual(third.journal, [third.node]);
  },
);

releaseTest(
  'start-first: the command warns, and the old task has ended before the new one starts',
  async (t) => {
    t.regex(await lab.create('one', '--update-order', 'start-first'), /volume one.*shoal\.volume\.overlap/s);
    const old = await lab.running('one');

    await lab.docker('m1', 'service', 'update', '-d', '--force', 'one');
    const next = await waitFor('another task runs', async () => {
      const task = await lab.running('one');
      return task.container !== old.container && task;
    });

    const timeOf = async (container: string, field: string): Promise<number> =>
      Date.parse(await lab.docker(old.node, 'inspect', '-f', `{{.State.${field}}}`, container));
    t.is(await lab.docker(old.node, 'inspect', '-f', '{{.State.Status}}', old.container), 'exited');
    t.true((await timeOf(old.container, 'FinishedAt')) <= (await timeOf(next.container, 'StartedAt')));
    t.deepEqual(next.journal, [old.node, old.node]);
  },
);

releaseTest('slot in the name: each replica has a volume of its own, which moves alone', async (t) => {
  await lab.create('part', '--replicas', '2', '--mount', 'src=part-{{.Task.Slot}},dst=/data');
  const [first, second] = await Promise.all([lab.running('part', 1), lab.running('part', 2)]);
  const target = otherWorker(second.node);

  await lab.shoal(`volume move part-2 ${target}`);

  t.like(await lab.running('part', 2), { node: target, journal: [second.node, target] });
  t.deepEqual(await lab.running('part', 1), first);
});

releaseTest('missing folder: no task starts on an empty one until the volume is reset', async (t) => {
  await lab.create('gone');
  const { node } = await lab.running('gone');
  await lab.docker('m1', 'service', 'scale', '-d', 'gone=0');
  await waitFor(
    'no container runs',
    async () => (await lab.docker(node, 'ps', '-q', '-f', 'name=gone')) === '',
  );
  rmSync(join(lab.swarm.node(node).dataRoot, 'volumes/gone/_data'), { recursive: true });

  await lab.docker('m1', 'service', 'scale', '-d', 'gone=1');

  await waitFor('ps names the way out', async () =>
    (await lab.docker('m1', 'service', 'ps', '--no-trunc', 'gone')).includes('shoal volume inspect gone'),
  );
  await waitFor('the volume is missing', async () => (await lab.volume('gone')).State === 'missing');
  t.regex((await lab.volume('gone')).Message ?? '', /shoal volume reset gone.*it has no backup/);
  t.is(await lab.docker(node, 'ps', '-q', '-f', 'name=gone'), '');
  t.regex(await lab.shoal('volume reset --yes gone'), /Service gone runs on/);
  t.like(await lab.running('gone'), { node, journal: [node] });
});

releaseTest('bad input: is refused with the cause, and the task keeps running', async (t) => {
  await lab.create('calm');
  const before = await lab.running('calm');
  for (const [command, message] of [
    ['volume inspect nothing', /volume nothing not found|no such volume/],
    ['volume move nothing w1', /nothing/],
    ['volume move calm nowhere', /nowhere/],
    ['volume move calm m1', /constraint/],
    [`volume move calm ${before.node}`, /already/],
    ['volume move calm --rate fast', /bytes per second/],
    ['volume backup calm', /shoal\.backup\.repository/],
    ['volume restore --yes calm', /shoal\.backup\.repository/],
    ['volume restore', /name one volume/],
    ['volume cancel calm', /no operation/],
    ['swarm update --label-add shoal.volume.on-node-loss=panic', /on-node-loss=panic: expected wait/],
  ] as const)
    await t.throwsAsync(lab.shoal(command), { message: new RegExp(`exit 1:.*(${message.source})`, 's') });
  t.deepEqual(await lab.running('calm'), before);
});

test.serial('swarm update: warns of a secret for backups that does not exist', async (t) => {
  const label = 'shoal.backup.password-secret';
  t.regex(await lab.shoal(`swarm update --label-add ${label}=typo`), /secret typo does not exist/);
  t.is(await lab.shoal(`swarm update --label-rm ${label}`), 'Swarm updated.');
});

releaseTest(
  'lost node: its task waits until a reset; when the node returns, it sets its copy aside',
  async (t) => {
    await lab.create('lost');
    const { node: source, container } = await lab.running('lost');
    const target = otherWorker(source);

    // Without the cut, the lease keeper would report that the task still serves.
    await using cut = new AsyncDisposableStack();
    cut.use(await dropArriving(lab.swarm.node(source), ''));
    await lab.swarm.kill(source);

    const { Status } = await waitFor('a task waits', async () =>
      (await lab.tasks('lost')).find((task) => task.Status.State === 'pending' && task.Status.Err),
    );
    t.regex(Status.Err ?? '', /volume lost.*shoal volume re/s);
    t.regex((await lab.swarm.shoal('m1', 'doctor')).out, /^ERROR +volume lost: its node w\d is down/m);
    await lab.shoal('volume reset --yes lost');
    t.like(await lab.running('lost'), { node: target, journal: [target] });

    await cut.disposeAsync();
    await lab.swarm.start(source);
    const { Path = '' } = await waitFor('the copy is set aside', async () =>
      (await lab.volume('lost')).Copies.find(({ Kind }) => Kind === 'aside'),
    );
    t.is(readFileSync(join(Path, 'journal'), 'utf8'), `${source}\n`);
    t.is(await lab.docker(source, 'ps', '-q', '-f', `name=${container}`), '');
    await lab.shoal(`volume rm --yes --node ${source} lost`);
    await waitFor('the copy is gone', async () => (await lab.volume('lost')).Copies.length === 0);
    t.like(await lab.running('lost'), { node: target, journal: [target] });
  },
);

releaseTest(
  'forced failover of a killed daemon: the old task is silent before the new one starts, and status tells of the loss',
  async (t) => {
    await lab.create(
      'site',
      ...[
        '--mount',
        'src=site,dst=/data,volume-label=shoal.volume.on-node-loss=standby,volume-label=shoal.volume.standby=2s',
        '--publish',
        '8080:80',
        '--init',
      ],
      ...['--entrypoint', 'sh -c "echo $NODE >>/data/journal; touch /started; exec httpd -f -h /data"'],
      ...['--stop-grace-period', '0s'],
    );
    const { node: source } = await lab.running('site');
    const target = otherWorker(source);
    const journalAt = (node: string): Promise<string | undefined> =>
      fetch(`http://${lab.swarm.node(node).address}:8080/journal`, {
        signal: AbortSignal.timeout(2_000),
      }).then(
        (reply) => reply.text(),
        () => undefined,
      );
    const writtenAtMs = Date.now();
    await waitFor('a copy with the journal permits a failover', async () => {
      const { Standby } = await lab.volume('site');
      return Standby?.Automatic && Date.parse(Standby.At ?? '') > writtenAtMs;
    });

    await lab.swarm.kill(source);

    await waitFor('status tells that only the daemon is down', async () =>
      /daemon of node \S+ is down/.test((await lab.swarm.shoal('m1', 'status')).out),
    );
    t.is(await waitFor('the old task still answers', () => journalAt('m1')), `${source}\n`);
    await waitFor('no failover is under way', async () => !(await lab.volume('site')).Operation);
    await lab.swarm.shoal('m1', 'volume', 'failover', '--force', 'site');
    await waitFor('the copy is the data', async () => (await lab.volume('site')).Node === target);
    t.is(await journalAt(source), undefined);
    t.is(await waitFor('the new task answers', () => journalAt('m1')), `${source}\n${target}\n`);
    t.regex((await lab.swarm.shoal('m1', 'status', '--json')).out, /writes-lost/);
  },
);
