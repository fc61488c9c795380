import type { Problem } from '#proto/types/problem.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { type TagUse, tagUsesOf } from '../../../deployments/history/tag-uses.ts';
import { updatesOf } from '../../../deployments/history/tag-verdicts.ts';
import { stackOf } from '../../../orchestrator/stacks.ts';
import { type ProblemContext, serviceSubject } from './context.ts';

const TAGS_NAMED_MAX = 5;

/** Returns a problem for each stack, or service without one, whose tags have moved. Only while the daily check is on. */
export function outdatedImageProblems({ view, imageChecks }: ProblemContext): Problem[] {
  if (imageChecks === undefined || swarmSettingsOf(view.cluster?.spec).imageCheck !== 'daily') return [];
  const services = [...view.services.all()].filter((service) => imageChecks.hasMovedTags(service));
  const updates = updatesOf(
    view,
    services.flatMap((service) => tagUsesOf(view, service)),
    imageChecks,
  );
  const groups = Map.groupBy(updates.keys(), ({ service }) => stackOf(service) ?? service);
  return [...groups.values()].map((uses) => {
    const own = serviceSubject(view, (uses[0] as TagUse).service);
    const subject = own.stack === undefined ? own : { ...own, type: 'stack' as const, name: own.stack };
    const [command, other] = new Set(uses.map((use) => updates.get(use)));
    const tags = [...new Set(uses.map(({ tag, kind }) => (kind === 'base' ? `${tag} (base image)` : tag)))];
    const rest = tags.length > TAGS_NAMED_MAX ? ` and ${tags.length - TAGS_NAMED_MAX} more` : '';
    return {
      ...{ key: `image-outdated/${subject.type}/${subject.name}`, kind: 'image-outdated', level: 'warning' },
      subject,
      summary: `${subject.type} ${subject.name} has outdated images`,
      cause: `newer images have the tags ${tags.slice(0, TAGS_NAMED_MAX).join(', ')}${rest}`,
      next: (other === undefined && command) || `shoal image outdated ${subject.name}`,
    };
  });
}
