import test from 'ava';
import { followProgress } from '#deploy/cli/progress/service.ts';
import type { ApiService } from '#deploy/cli/service-spec.ts';

const IDLE = {
  ID: 's',
  Spec: { Name: 'web', Mode: {} },
  ServiceStatus: { RunningTasks: 0, DesiredTasks: 0 },
};

/** Follows a service without tasks whose update passes these states. */
function follow(...statuses: readonly (readonly [State: string, Message: string])[]): Promise<void> {
  let asked = 0;
  const call = async (_method: string, path: string): Promise<unknown> => {
    if (path === '/tasks') return [];
    const [State, Message] = statuses[Math.min(asked++, statuses.length - 1)] ?? [];
    return [{ ...IDLE, UpdateStatus: { State, Message } }];
  };
  return followProgress({ call } as Parameters<typeof followProgress>[0], 's');
}

const ROLLED_BACK = ['rollback_completed', 'rollback completed'] as const;

test('progress: the update fails and is rolled back, the command fails', async (t) => {
  const message = 'the update failed, and service web went back to an earlier spec: rollback completed';
  await t.throwsAsync(follow(['updating', 'update in progress'], ROLLED_BACK), { message });
  await t.throwsAsync(follow(['rollback_started', 'update rolled back due to …'], ROLLED_BACK), { message });
});

test('progress: a user has requested the rollback, or it had ended before, the command succeeds', async (t) => {
  await t.notThrowsAsync(follow(['rollback_started', 'manually requested rollback'], ROLLED_BACK));
  await t.notThrowsAsync(follow(ROLLED_BACK));
});

test('progress: an update that follows a rollback and is rolled back too fails the command', async (t) => {
  const rolledBackAt = (StartedAt: string): object => ({
    ...IDLE,
    UpdateStatus: { State: ROLLED_BACK[0], StartedAt },
  });
  const call = async (_method: string, path: string): Promise<unknown> =>
    path === '/tasks' ? [] : [rolledBackAt('now')];
  const earlier = rolledBackAt('before') as ApiService;
  await t.throwsAsync(followProgress({ call } as Parameters<typeof followProgress>[0], 's', { earlier }), {
    message: /the update failed/,
  });
});

/** Follows a service with a replica for each state, whose restarts are used up. */
function followTasks(...states: readonly string[]): Promise<void> {
  const Tasks = states.map((State, at) => ({
    ...{ ID: `t${at}`, Name: `web.${at + 1}`, State },
    ...{ Reason: 'task: non-zero exit (3)', Final: State !== 'running' },
  }));
  const Spec = {
    ...{ Name: 'web', Mode: { Replicated: { Replicas: states.length } } },
    TaskTemplate: { RestartPolicy: { MaxAttempts: 2 } },
  };
  const RunningTasks = states.filter((state) => state === 'running').length;
  const service = { ...IDLE, Spec, ServiceStatus: { RunningTasks, DesiredTasks: states.length } };
  const replies: Record<string, unknown> = { '/services': [service], '/tasks': Tasks };
  const call = async (_method: string, path: string): Promise<unknown> => replies[path] ?? { Tasks };
  return followProgress({ call } as Parameters<typeof followProgress>[0], 's');
}

test('progress: a task that has ended and is not restarted ends the wait', async (t) => {
  await t.notThrowsAsync(followTasks('complete'));
  await t.notThrowsAsync(followTasks('running', 'complete'));
  await t.throwsAsync(followTasks('running', 'failed'), {
    message: 'task web.2 has failed: task: non-zero exit (3)',
  });
});
