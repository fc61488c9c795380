import { once } from 'node:events';
import { connect } from 'node:net';
import test from 'ava';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { releaseTest } from '#test/support/suite.ts';
import { eventually, timeLimit, waitFor } from '#test/support/wait-for.ts';

/* A member is the primary while it has the file /www/primary. It answers each line on port 7 with its name. */

const SERVE = `test $(hostname) = db-2 || touch /www/primary
nc -ll -p 7 -e sh -c 'while read line; do hostname; done' & exec sh /serve.sh`;

async function createMembers(cluster: E2eCluster, check: string): Promise<void> {
  await buildWebImage(cluster, 'm1', '1');
  await cluster.docker('m1', 'network', 'create', '-d', 'overlay', '--attachable', 'members');
  await cluster.docker(
    'm1',
    ...[
      'service',
      'create',
      '-q',
      '-d',
      '--name=db',
      '--replicas=2',
      '--hostname=db-{{.Task.Slot}}',
      '--network=members',
      '-p',
      '8007:7',
    ],
    ...[
      '-l',
      `shoal.traffic.check=${check}`,
      '-l',
      'shoal.traffic.interval=100ms',
      'web:1',
      'sh',
      '-c',
      SERVE,
    ],
  );
}

async function inMember(cluster: E2eCluster, slot: number, script: string): Promise<void> {
  await waitFor(`db.${slot} runs`, () =>
    cluster.shoal('m1', ['service', 'exec', `db.${slot}`, '--', 'sh', '-c', script]),
  );
}

/** Returns the function that asks on one connection. After a failure it returns the error's code. */
function connection(cluster: E2eCluster, node: string, stack: DisposableStack): () => Promise<string> {
  const socket = stack.adopt(connect(8007, cluster.node(node).address), (opened) => opened.destroy());
  socket.on('error', () => undefined);
  const ask = async (): Promise<string> => {
    socket.write('\n');
    return String(await once(socket, 'data', { signal: timeLimit() })).trim();
  };
  return () => ask().catch((error: NodeJS.ErrnoException) => error.code ?? '');
}

test.serial(
  'traffic check: only the task that passes gets connections, and those to the former one are reset',
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      using stack = new DisposableStack();
      const answers = () =>
        Promise.all(['m1', 'w1', 'm1', 'w1'].map((node) => connection(cluster, node, stack)()));
      await createMembers(cluster, ':80/primary');
      await inMember(cluster, 2, 'true');
      await eventually(t, answers, Array(4).fill('db-1'));
      const open = ['m1', 'w1'].map((node) => connection(cluster, node, stack));
      t.deepEqual(await Promise.all(open.map((ask) => ask())), ['db-1', 'db-1']);
      const pool = 'while echo; do sleep 0.1; done | nc db 7';
      await cluster.docker('m1', 'run', '-d', '--name=pool', '--network=members', 'web:1', 'sh', '-c', pool);
      await waitFor('the pool is connected', async () =>
        (await cluster.docker('m1', 'logs', 'pool')).includes('db-1'),
      );

      await inMember(cluster, 1, 'rm /www/primary');
      await eventually(t, answers, Array(4).fill('ECONNREFUSED'));
      t.deepEqual(await Promise.all(open.map((ask) => ask())), ['ECONNRESET', 'ECONNRESET']);
      await cluster.docker('m1', 'wait', 'pool');
      t.is(
        await cluster.docker('m1', 'run', '--rm', '--network=members', 'web:1', 'wget', '-qO-', 'db-1'),
        'version 1',
      );
      await inMember(cluster, 2, 'touch /www/primary');
      await eventually(t, answers, Array(4).fill('db-2'));
      t.is((await cluster.lines('m1', 'service', 'ps', '-q', 'db')).length, 2, 'no task was replaced');
    });
  },
);

releaseTest('traffic check: a command that no task passes is a problem of the status', async (t) => {
  await withSharedPair(t, async (cluster) => {
    await createMembers(cluster, 'echo a replica; exit 3');
    const problem = /service db refuses connections.*exit code 3: a replica/s;
    t.regex(
      await waitFor(
        'the status has the problem',
        async () => problem.exec((await cluster.tryShoal('m1', ['status'])).out)?.[0],
      ),
      problem,
    );
  });
});

releaseTest(
  'health: a task that replaces a healthy one passes long before its interval, and early failures do not count',
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      const health = [
        '--health-cmd=echo >>/checks; test $(wc -l </checks) -ge $NEEDED',
        '--health-retries=1',
      ];
      await cluster.docker(
        'm1',
        'service',
        'create',
        '-q',
        '-d',
        '--name=web',
        ...health,
        '--health-interval=100ms',
        '-e',
        'NEEDED=1',
        'web:1',
      );
      const states = () =>
        cluster
          .lines('m1', 'service', 'ps', '--format={{.CurrentState}}', 'web')
          .then((lines) => lines.map((line) => line.split(' ')[0]));
      await eventually(t, states, ['Running']);
      await cluster.docker(
        'm1',
        'service',
        'update',
        '-d',
        '--health-interval=1h',
        '--env-add=NEEDED=3',
        'web',
      );
      await eventually(t, states, ['Running', 'Shutdown']);
    });
  },
);
