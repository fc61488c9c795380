/* First deployments that fail in the middle of the main service's first start, and are repeated before it has ended. */
import type { ExecutionContext } from 'ava';
import type { DockerAnswer } from '../docker-cli.ts';
import { waitFor } from '../wait-for.ts';
import { kill, type Stack } from './stack.ts';

/** See take_long in test/data/gallery/images/common.sh. */
const SLOW = { environment: { SLOW_FIRST_START: '1' } };
const HELD = '/tmp/held';

/** Returns the overrides with which neighbourFails() leaves the stack. */
export function slowMain({ project }: Stack): object {
  return { [project.services[0]]: SLOW };
}

export function assertExit(t: ExecutionContext, { code, out, err }: DockerAnswer, expected: number): void {
  t.is(code, expected, `exit status of:\n${out}${err}`);
}

export async function healthCheckRunsOut(t: ExecutionContext, stack: Stack): Promise<void> {
  const impatient = { [stack.project.services[0]]: { ...SLOW, healthcheck: { retries: 3 } } };
  await repeat(t, stack, await stack.deploy(1, impatient), impatient);
}

export async function neighbourFails(t: ExecutionContext, stack: Stack): Promise<void> {
  const neighbour = {
    image: `${stack.project.images[0]}:1`,
    restart: 'no',
    entrypoint: ['sleep', 'infinity'],
  };
  assertExit(t, await stack.deploy(1, { ...slowMain(stack), neighbour }, '--detach'), 0);
  await awaitSlowPart(stack);
  kill(
    await waitFor('the neighbour runs', async () =>
      (await stack.containers('neighbour')).find(({ state }) => state === 'running'),
    ),
  );
  await repeat(t, stack, await outcome(stack), slowMain(stack));
}

async function repeat(
  t: ExecutionContext,
  stack: Stack,
  failed: DockerAnswer,
  services: object,
): Promise<void> {
  const [main] = stack.project.services;
  assertExit(t, failed, 1);
  t.regex(failed.err, new RegExp(`^Still running.* ${stack.project.name}_${main}\\b`, 'm'));
  const { id, node } = await stack.container(main);
  await awaitSlowPart(stack);
  assertExit(t, await stack.deploy(1, services, '--detach'), 0);
  await stack.cluster.docker(node, 'exec', id, 'rm', HELD);
  assertExit(t, await outcome(stack), 0);
  t.is((await stack.container(main)).id, id, 'the first container still runs');
}

async function awaitSlowPart(stack: Stack): Promise<void> {
  await waitFor('the first start is under way', () => stack.exec(stack.project.services[0], 'ls', HELD));
}

function outcome({ cluster, project }: Stack): Promise<DockerAnswer> {
  return cluster.tryShoal('m1', ['stack', 'wait', project.name]);
}
