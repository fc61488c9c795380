import test from 'ava';
import { olderPage, recordsOfPage } from '#deploy/console/model/lists/audit.ts';
import { noticesOf } from '#deploy/console/model/notices.ts';
import {
  drainVerdict,
  rolloutVerdict,
  rotationVerdicts,
  type Verdict,
} from '#deploy/console/model/verdicts.ts';
import type { RolloutView } from '#proto/api/services.ts';

const RUNNING: RolloutView = {
  ...{ Service: 'web', SpecVersion: 2, Activity: 'updating', HasVolumes: false },
  ...{ Ready: 2, Desired: 2, Now: '' },
};
const CAUSE = { Kind: 'task-ended', Message: 'exit 1' } as const;
const SUCCEEDED: RolloutView = { ...RUNNING, Result: 'succeeded' };
const FAILED: RolloutView = { ...RUNNING, Result: 'failed', Cause: CAUSE };

function brief({ tone, isOver }: Verdict): string {
  return isOver ? tone : `${tone}…`;
}

test('rollout: only the verdict of the managers is a success, and a rollback that succeeds is none', (t) => {
  const rollouts = [
    RUNNING,
    SUCCEEDED,
    FAILED,
    { ...RUNNING, RolledBack: CAUSE },
    { ...SUCCEEDED, RolledBack: CAUSE },
  ];
  t.deepEqual(rollouts.map(rolloutVerdict).map(brief), ['busy…', 'good', 'error', 'error…', 'error']);
});

test('rotation: is a success only if all services have converged and the secret still has the value', (t) => {
  const briefs = (isCurrent: boolean, ...rollouts: RolloutView[]): string =>
    rotationVerdicts('key', isCurrent, rollouts).map(brief).join();
  t.is(briefs(true), 'good');
  t.is(briefs(true, SUCCEEDED, RUNNING), 'busy…');
  t.is(briefs(true, SUCCEEDED, FAILED), 'error,error');
  t.is(briefs(false, SUCCEEDED), 'error');
});

test('drain: is followed until the node is empty, also while it is blocked', (t) => {
  const task = { Kind: 'task', Name: 'db', Reason: 'db runs', Blocked: false } as const;
  const drains = [
    { State: 'draining', Remainders: [task] },
    { State: 'draining', Remainders: [task, { ...task, Blocked: true }] },
    { State: 'drained', Remainders: [] },
    { Remainders: [] },
  ] as const;
  t.deepEqual(
    drains.map((drain) => brief(drainVerdict('w1', drain))),
    ['busy…', 'error…', 'good', 'error'],
  );
});

test('notices: name the run of a job, and replaced tasks beside removed ones', (t) => {
  const Tasks = [
    { Name: 'web.1', Action: 'replace' },
    { Name: 'web.2', Action: 'remove' },
  ] as const;
  const Services = [
    { Name: 'web', Action: 'update', Kept: 0, Tasks },
    { Name: 'report', Action: 'update', Kept: 0, Tasks: [], Runs: 'now' },
  ] as const;
  t.deepEqual(noticesOf({ Services }), [
    'web will run 1 task, and 1 task will be replaced.',
    'The job report runs now, or after its run in progress.',
  ]);
});

test('audit pages: each record is shown once, also if more than a page of them have one time', (t) => {
  const all = [...'12222222233'].map((Time, at) => ({ Time, at }));
  let page = { until: '', skip: 0 };
  const pages = Array.from({ length: 4 }, () => {
    const reply = all.filter(({ Time }) => Time <= (page.until || Time)).slice(-3 - page.skip);
    const shown = recordsOfPage(reply, page);
    page = olderPage(reply);
    return shown.map(({ at }) => at).join();
  });
  t.deepEqual(pages, ['8,9,10', '5,6,7', '2,3,4', '0,1']);
});
