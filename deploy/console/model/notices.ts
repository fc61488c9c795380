import type { PlanView, ServicePlan, TaskPlan } from '#proto/api/plans.ts';
import { counted } from './format.ts';

const NOTICES_MAX = 6;

/** Says what the users of the application notice of a change, the worst first. */
export function noticesOf({
  Services,
  Interrupted = [],
}: Pick<PlanView, 'Services' | 'Interrupted'>): string[] {
  const stranded = Services.filter(({ Tasks }) => Tasks.some(({ Reason }) => Reason !== undefined));
  const others = Services.filter(({ Name }) => !Interrupted.includes(Name));
  const notices = [
    ...stranded.map(({ Name, Tasks }) => {
      if (Tasks.some(({ Stays }) => Stays))
        return `${Name} cannot leave its node, so the drain cannot finish.`;
      const count = Tasks.filter(({ Reason }) => Reason !== undefined).length;
      return `${Name} lacks ${counted(count, 'task')} until a node can run ${count === 1 ? 'it' : 'them'}.`;
    }),
    ...Interrupted.map((name) => `${name} stops, and is unavailable until it has started again.`),
    ...others.filter((service) => !stranded.includes(service)).flatMap(mildNoticeOf),
  ];
  if (notices.length > NOTICES_MAX)
    return [
      ...notices.slice(0, NOTICES_MAX),
      `${counted(notices.length - NOTICES_MAX, 'other service')} will change, too.`,
    ];
  return notices.length > 0 ? notices : ['No task starts or stops.'];
}

function mildNoticeOf({ Name, Tasks, Kept, Runs }: ServicePlan): string[] {
  if (Runs === 'now') return [`The job ${Name} runs now, or after its run in progress.`];
  if (Runs === 'when-due') return [`The job ${Name} does not run until it is due.`];
  const count = (...actions: TaskPlan['Action'][]): number =>
    Tasks.filter(({ Action }) => actions.includes(Action)).length;
  const [started, replaced, stopped] = [count('create', 'start'), count('replace', 'move'), count('remove')];
  const after = Kept + replaced + started;
  if (Tasks.length === 0) return [];
  if (after === 0) return [`${Name} stops, and no longer serves requests.`];
  const renewal = replaced > 0 ? `, and ${counted(replaced, 'task')} will be replaced` : '';
  if (started + stopped > 0) return [`${Name} will run ${counted(after, 'task')}${renewal}.`];
  return [`${Name} gets ${counted(replaced, 'new task')}. The service stays available.`];
}
