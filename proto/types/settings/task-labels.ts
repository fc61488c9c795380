import { haveSameSockets } from '../access/task-socket.ts';
import { sameValue } from '../same-value.ts';
import type { LabelMap } from '../specs.ts';
import { settingsOf } from './read.ts';

/** Whether two sets of a service's labels start the same tasks. All other labels can change while a task runs. */
export function startSameTasks(a: LabelMap | undefined, b: LabelMap | undefined): boolean {
  return a === b || (haveSameSockets(a, b) && sameValue(startSettingsOf(a), startSettingsOf(b)));
}

function startSettingsOf(labels: LabelMap | undefined): unknown[] {
  const {
    preStart = '',
    postStart = [],
    joins,
    joinedNamespaces,
    trafficCheck,
    trafficCheckEveryMs,
  } = settingsOf({ labels });
  return [
    preStart,
    postStart,
    joins?.fullNames ?? [],
    joinedNamespaces,
    trafficCheck ?? {},
    trafficCheckEveryMs,
  ];
}
