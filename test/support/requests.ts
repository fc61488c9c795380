import { RequestPeriods } from '#manager/dispatcher/requests/recent-requests.ts';

/** Returns the recent requests of a service whose tasks have just had these. */
export function justMeasured(requests: number, serverErrors: number): RequestPeriods {
  const recent = new RequestPeriods(() => 0);
  recent.add(0, { requests, serverErrors });
  return recent;
}
