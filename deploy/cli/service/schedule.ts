import type { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { RunView, ScheduleView } from '#proto/api/services.ts';
import { elapsed } from '#proto/base/duration.ts';
import { NEVER } from '#proto/types/job-schedule.ts';
import { clientFor } from '../context.ts';
import { addList, type ListOpts, printList } from '../list.ts';

/** `shoal service schedule`. */
export function addSchedule(service: Command): void {
  addList(service, 'schedule <service>', 'times for which the runs were scheduled')
    .description('Show when a scheduled job runs next, and its last 20 runs')
    .action(async (name: string, opts: ListOpts, command: Command) => {
      const schedule = await callApi(clientFor(command), 'GET /shoal/services/{id}/schedule', { id: name });
      if (!opts.json && !opts.quiet) console.log(`${headline(schedule)}\n`);
      printList(opts, schedule.Runs, {
        headings: ['SCHEDULED', 'STARTED', 'DURATION', 'RESULT', 'ERROR'],
        row: (run) => rowOf(run, schedule.TimeZone, Date.now()),
        key: ({ Scheduled }) => Scheduled,
        json: schedule,
      });
    });
}

/** For example `backup runs at 0 3 * * * (Europe/Berlin), next at 2026-03-29 03:00:00`. */
export function headline({ Name, Schedule, TimeZone, Suspended, Next }: ScheduleView): string {
  const next = Next === undefined ? 'never' : `at ${localTime(Next, TimeZone)}`;
  if (Schedule === NEVER) return `${Name} runs only when you start it`;
  return `${Name} runs at ${Schedule} (${TimeZone}), ${Suspended ? 'but is suspended' : `next ${next}`}`;
}

export function rowOf(run: RunView, zone: string, nowMs: number): string[] {
  const endedMs = run.Ended === undefined ? nowMs : Date.parse(run.Ended);
  return [
    localTime(run.Scheduled, zone),
    localTime(run.Started, zone),
    elapsed(endedMs - Date.parse(run.Started)),
    run.Result,
    run.Error ?? '',
  ];
}

/** Returns the time on the clocks of a zone: `2026-03-29 03:00:00`. */
function localTime(iso: string, timeZone: string): string {
  return new Date(iso).toLocaleString('sv-SE', { timeZone });
}
