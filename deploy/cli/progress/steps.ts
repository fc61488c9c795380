import type { Transport } from '#proto/api/client.ts';
import { callApi } from '#proto/api/client.ts';
import type { TaskExplanation } from '#proto/api/services.ts';
import { patient, unlessNotFound } from './retry.ts';
import { DONE, NO_DEADLINE, waitUntil } from './wait.ts';

const POLL_MS = 1_000;

interface Step extends TaskExplanation {
  readonly serviceId: string;
}

/** Waits for the jobs and steps that the managers let finish on a drained node. */
export async function followSteps(given: Transport, nodeId: string): Promise<void> {
  const client = patient(given);
  const listTasks = () => callApi(client, 'GET /tasks', { query: { filters: { node: [nodeId] } } });
  const tasks = (await listTasks()).filter(({ DesiredState }) => DesiredState !== 'shutdown');
  const steps = await finishingOf(
    client,
    tasks.map(({ ID, ServiceID }) => ({ ID, serviceId: ServiceID })),
  );
  if (steps.length === 0) return;
  await waitForSteps(given, nodeId, steps);
  const states = new Map((await listTasks()).map(({ ID, Status }) => [ID, Status.State]));
  for (const { ID, Name } of steps) {
    if (states.get(ID) === 'complete') console.log(`Task ${Name} has finished.`);
    else
      console.error(
        `Warning: task ${Name} has not finished. If it loads or migrates data, check them: shoal logs ${Name}`,
      );
  }
}

async function waitForSteps(client: Transport, nodeId: string, steps: readonly Step[]): Promise<void> {
  let open = steps;
  await waitUntil(
    { see: `shoal node ps ${nodeId}`, deadlineMs: NO_DEADLINE, pollMs: POLL_MS },
    async ({ reader }) => {
      open = await finishingOf(reader(client), open);
      return open.length === 0
        ? DONE
        : { waiting: open.map(({ Name, Reason }) => `waiting for task ${Name}: ${Reason}`) };
    },
  );
}

async function finishingOf(
  client: Transport,
  tasks: readonly Pick<Step, 'ID' | 'serviceId'>[],
): Promise<Step[]> {
  const steps: Step[] = [];
  for (const [serviceId, own] of Map.groupBy(tasks, (task) => task.serviceId)) {
    const explained = await unlessNotFound(
      callApi(client, 'GET /shoal/services/{id}/explain', { id: serviceId }),
    );
    for (const task of explained?.Tasks ?? [])
      if (task.Finishing && own.some(({ ID }) => ID === task.ID)) steps.push({ ...task, serviceId });
  }
  return steps;
}
