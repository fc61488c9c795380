import type { PlanView, TaskPlan, VolumePlan } from '#proto/api/plans.ts';
import { INCOMPLETE, volumeLine } from '#proto/text/plans/plan-lines.ts';
import { objectHref } from '../address.ts';
import { counted } from '../format.ts';
import type { State } from '../tones.ts';

/** What becomes of one task or volume. */
export interface Fate {
  readonly name: string;
  readonly href: string;
  readonly state: State;
  readonly detail: string;
}

export interface Loss {
  /** The most serious first. */
  readonly verdicts: readonly State[];
  readonly fates: readonly Fate[];
}

/** Sums up the forecast for a node that goes down. */
export function lossOf({ Services, Volumes = [], Complete, Warnings = [] }: PlanView): Loss {
  const harmed = Services.filter(({ Tasks }) => Tasks.some(({ Reason }) => Reason !== undefined));
  const stopped = harmed.filter(({ Kept, Tasks }) => Kept === 0 && Tasks.every(({ To }) => To === undefined));
  const reduced = harmed.filter((service) => !stopped.includes(service));
  const verdict = (tone: State['tone'], what: string, objects: readonly { Name: string }[]): State[] =>
    objects.length === 0 ? [] : [{ tone, text: `${what}: ${objects.map(({ Name }) => Name).join(', ')}.` }];
  const verdicts = [
    ...Warnings.map((text): State => ({ tone: 'warning', text })),
    ...verdict('error', 'Would stop', stopped),
    ...verdict('error', 'Would be without their newest data', Volumes),
    ...verdict('warning', 'Would run with fewer tasks', reduced),
    ...(Complete ? [] : [{ tone: 'warning', text: INCOMPLETE } as const]),
  ];
  const fates = [
    ...Volumes.map(volumeFate),
    ...Services.flatMap(({ Name, Tasks }) => Tasks.map((task) => taskFate(Name, task))),
  ].sort((a, b) => Number(b.state.tone === 'error') - Number(a.state.tone === 'error'));
  const moves = Services.flatMap(({ Tasks }) => Tasks).filter(({ To }) => To !== undefined).length;
  const fine = `No service would stay down. ${counted(moves, 'task')} would start again on other nodes.`;
  return { verdicts: verdicts.length > 0 ? verdicts : [{ tone: 'good', text: fine }], fates };
}

function taskFate(service: string, { Name, To, Reason }: TaskPlan): Fate {
  const task = { name: Name, href: objectHref('service', service) };
  if (Reason !== undefined)
    return { ...task, state: { tone: 'error', text: 'not replaced' }, detail: Reason };
  if (To === undefined) return { ...task, state: { tone: 'neutral', text: 'ends' }, detail: 'with its node' };
  return { ...task, state: { tone: 'good', text: 'moves' }, detail: `to ${To}` };
}

function volumeFate(volume: VolumePlan): Fate {
  const texts: Partial<Record<VolumePlan['Action'], string>> = { restore: 'restored', reset: 'emptied' };
  return {
    name: `volume ${volume.Name}`,
    href: objectHref('volume', volume.Name),
    state: { tone: 'error', text: texts[volume.Action] ?? 'unavailable' },
    detail: volumeLine(volume).replace(/^.*?: /, ''),
  };
}
