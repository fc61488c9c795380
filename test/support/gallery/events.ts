import type { ExecutionContext } from 'ava';
import { Server } from '../../chaos/server.ts';
import { withCluster } from '../e2e/e2e-cluster.ts';
import { IS_EXHAUSTIVE } from '../suite.ts';
import { waitFor } from '../wait-for.ts';
import { assertExit, healthCheckRunsOut, neighbourFails, slowMain } from './first-deployments.ts';
import { type Application, Records } from './records.ts';
import { type Container, kill, Stack, TEST_MS_MAX, type Version } from './stack.ts';

type Event = (t: ExecutionContext, stack: Stack) => Promise<void>;

/** In this order. The drain lies between the restarts, so one meets the manager and one the worker. */
const EVENTS = [
  deployUnchanged,
  crash,
  change,
  rollBack,
  changeThatCrashes,
  changeWithFailingStep,
  restartNode,
  drain,
  restartNode,
];

/** The events whose outcome depends most on the application. */
const SAMPLE = [deployUnchanged, crash, change, rollBack, changeWithFailingStep, drain, restartNode];
/** The application that meets all events in the release check, too. */
const FULLY_CHECKED = 'postgres';

/** Takes the application through the events. After each, it must have every record and accept a new one. */
export function meetEvents(t: ExecutionContext, application: Application, ...own: Event[]): Promise<void> {
  t.timeout(TEST_MS_MAX);
  return withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
    const stack = new Stack(application, cluster);
    await stack.buildImages();
    const meetAll = async (...events: Event[]): Promise<void> => {
      let records: Records | undefined;
      for (const event of events) {
        t.log(`${Math.round(process.uptime())} s: ${event.name}`);
        await event(t, stack);
        records ??= await Records.install(application, stack);
        await records.verify();
        await records.add();
        await records.verify();
      }
    };
    if (!IS_EXHAUSTIVE && application.name !== FULLY_CHECKED)
      return meetAll(neighbourFails, ...SAMPLE, ...own);
    await meetAll(healthCheckRunsOut);
    await cluster.shoal('m1', ['stack', 'rm', '--volumes', '--yes', application.name]);
    await meetAll(neighbourFails, ...EVENTS, ...own);
  });
}

async function deployUnchanged(t: ExecutionContext, stack: Stack): Promise<void> {
  const before = await containersOf(stack);
  assertExit(t, await stack.deploy(1, slowMain(stack)), 0);
  t.deepEqual(await containersOf(stack), before);
}

async function crash(t: ExecutionContext, stack: Stack): Promise<void> {
  const containers = await containersOf(stack);
  for (const container of containers) kill(container);
  await awaitSuccessors(stack, containers);
  await assertVersion(t, stack, 1);
}

async function change(t: ExecutionContext, stack: Stack): Promise<void> {
  assertExit(t, await stack.deploy(2), 0);
  await assertVersion(t, stack, 2);
}

async function rollBack(t: ExecutionContext, stack: Stack): Promise<void> {
  assertExit(t, await stack.cluster.tryShoal('m1', ['stack', 'rollback', stack.project.name]), 0);
  await assertVersion(t, stack, 1);
}

function changeThatCrashes(t: ExecutionContext, stack: Stack): Promise<void> {
  return failChange(t, stack, { [stack.project.services[0]]: { command: ['no-such-program'] } });
}

/** The main service's new version has opened the data when the step fails. */
function changeWithFailingStep(t: ExecutionContext, stack: Stack): Promise<void> {
  const { images, services } = stack.project;
  const depends_on = { [services[0]]: { condition: 'service_healthy' } };
  return failChange(t, stack, {
    step: { image: `${images[0]}:2`, restart: 'no', entrypoint: ['false'], depends_on },
  });
}

async function failChange(t: ExecutionContext, stack: Stack, services: object): Promise<void> {
  const [main] = stack.project.services;
  const before = await stack.container(main);
  assertExit(t, await stack.deploy(2, services), 1);
  t.not((await stack.container(main)).id, before.id, 'the change was tried');
  await assertVersion(t, stack, 1);
}

/** The node loses its processes, mounts and network. Its disk keeps all that was written. */
async function restartNode(t: ExecutionContext, stack: Stack): Promise<void> {
  const { cluster, project } = stack;
  const { node } = await stack.container(project.services[0]);
  const ended = await containersOn(stack, node);
  const server = new Server(cluster.node(node), {
    disk: undefined,
    lan: cluster.lan,
    folder: cluster.folder,
  });
  await server.powerOff();
  await server.powerOn();
  await awaitSuccessors(stack, ended);
  await assertVersion(t, stack, 1);
}

export async function drain(t: ExecutionContext, stack: Stack): Promise<void> {
  const { cluster, project } = stack;
  const { node } = await stack.container(project.services[0]);
  const leaving = await containersOn(stack, node);
  assertExit(t, await cluster.tryShoal('m1', ['node', 'update', '--availability=drain', node]), 0);
  await awaitSuccessors(stack, leaving);
  t.deepEqual(await containersOn(stack, node), []);
  await cluster.docker('m1', 'node', 'update', '--availability=active', node);
}

async function assertVersion(t: ExecutionContext, stack: Stack, version: Version): Promise<void> {
  for (const service of stack.project.services)
    t.is(await stack.exec(service, 'printenv', 'VERSION'), String(version), `version of ${service}`);
}

async function awaitSuccessors(stack: Stack, ended: readonly Container[]): Promise<void> {
  const runs = ({ id, state }: Container) => state === 'running' && !ended.some((each) => each.id === id);
  for (const service of stack.project.services)
    await waitFor(`${service} runs again`, async () => {
      const containers = await stack.containers(service);
      return containers.length > 0 && containers.every(runs);
    }).catch(async (error: Error) => {
      throw new Error(`${error.message}\n${await stack.describe(service)}`, { cause: error });
    });
}

async function containersOf(stack: Stack): Promise<Container[]> {
  return (await Promise.all(stack.project.services.map((service) => stack.containers(service)))).flat();
}

async function containersOn(stack: Stack, node: string): Promise<Container[]> {
  return (await containersOf(stack)).filter((container) => container.node === node);
}
