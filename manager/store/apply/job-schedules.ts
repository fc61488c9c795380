import type { JobSchedule } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { ChangeOf } from '../changes.ts';
import { maybeDropRevision, putRevision } from './revisions.ts';
import type { Writer } from './writer.ts';

/** Changes the runs of a scheduled job. Revisions of earlier runs are removed, unless they still have tasks. */
export function setJobSchedule(writer: Writer, { serviceId, schedule }: ChangeOf<'setJobSchedule'>): void {
  const service = writer.tables.get('service', serviceId);
  if (service === undefined || sameValue(service.schedule, schedule)) return;
  const { schedule: before, ...rest } = service;
  const starts = schedule?.runs.at(-1)?.specVersion === 0;
  writer.put('service', { ...rest, ...(schedule && { schedule: withVersion(schedule, writer.version) }) });
  if (starts) putRevision(writer, { ...service, specVersion: writer.version }, service);
  for (const { specVersion } of before?.runs.slice(-1) ?? [])
    maybeDropRevision(writer, serviceId, specVersion);
}

function withVersion(schedule: JobSchedule, specVersion: number): JobSchedule {
  const runs = schedule.runs.map((run) => (run.specVersion === 0 ? { ...run, specVersion } : run));
  return { ...schedule, runs };
}
