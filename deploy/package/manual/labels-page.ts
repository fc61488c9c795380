import type { Setting } from '#proto/types/settings/setting.ts';
import { SETTINGS } from '#proto/types/settings/table.ts';
import { code, table } from './configuration.ts';

const INTRODUCTION = `<!-- Generated from proto/types/settings/table.ts by \`npm run gen\`. Do not edit. -->
# Labels

Settings that Docker's client has no option for are labels that start with \`shoal.\`. Set them with \`--label\`, \`--label-add\`, or \`deploy.labels\` in a
stack file. [Services](../concepts/services.md), [updates](../guides/updates.md), [networking](../concepts/networking.md) and [operating](../guides/managers.md) describe their effects.

- Durations are written as in Docker: \`90s\`, \`1h30m\`. \`yes\` and \`on\` mean \`true\`, and so does \`1\` where no number is expected; \`no\`, \`off\` and \`0\` mean \`false\`.
- An invalid value is refused. If an older release has stored an invalid value, Shoal ignores that value.
  An invalid autoscaling or schedule label also turns off that feature for the service.
- An unknown \`shoal.*\` label, or one on the wrong object, causes a warning with the nearest known name. \`docker service create\` and \`update\` print it.
  \`docker info\` also shows these warnings. Managers warn about services, nodes and the swarm, and each node warns about its own volumes.
- On a service or its containers, such a label is refused if it starts with \`shoal.network.\`, \`shoal.placement.\`, \`shoal.update.\`,
  \`shoal.autoscale.\`, \`shoal.http.\`, \`shoal.schedule\` or \`shoal.depends-on\`.
- \`shoal.http.KEY\` describes one [route](../guides/https.md). Further routes of the service have a name, as in \`shoal.http.admin.host\`, and inherit only \`shoal.http.maintenance\`. Each needs its \`host\`.
- Shoal itself writes the engine labels \`shoal.condition.KIND\` ([conditions](../guides/servers.md#conditions)), \`shoal.version-of\` on the other versions of a secret or config, \`shoal.revoked\` on those from before a rotation, and \`shoal.replaces\` on a rotated one while it is observed.
`;

/** Returns docs/reference/labels.md: every label that is a setting. */
export function labelsPage(): string {
  const sections = [...Map.groupBy(SETTINGS, ({ kind }) => kind)].flatMap(([kind, settings]) => [
    `## Labels of a ${kind}\n`,
    ...table(['label', 'value', 'default', 'meaning'], settings.map(rowOf)),
  ]);
  return [INTRODUCTION, ...sections].join('\n');
}

function rowOf({ label, type, fallback, help, option, modes, needs = label }: Setting): string[] {
  const meaning = [
    help,
    modes && `Modes: ${modes.join(', ')}.`,
    needs !== label && `Needs ${code(needs)}.`,
    option && `Option of \`shoal\`: ${code(option)}.`,
  ];
  const values = type.expected.replaceAll('*', '\\*');
  return [code(label), values, fallback ? code(fallback) : '', meaning.filter(Boolean).join(' ')];
}
