import type { ServiceJson, ServiceSpecJson } from '#proto/api/docker.ts';
import { decodeBody } from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import { refused } from '#proto/base/errors.ts';
import { acceptanceOf } from '#proto/types/acceptance.ts';
import { acceptsByLabel, secondWriterText } from '#proto/types/dangers.ts';
import { STACK_LABEL, shortName } from '#proto/types/stacks.ts';
import { type AcceptOpts, askAboutDangers, type Target } from '../confirm.ts';

/**
 * Returns true if a change gives a service's data a second writer, and so needs the label that accepts it. Throws
 * FAILED_PRECONDITION if the user does not accept that.
 */
export async function acceptsSecondWriter(
  target: Target,
  { Spec, PreviousSpec }: Pick<ServiceJson, 'Spec' | 'PreviousSpec'>,
  wanted: ServiceSpecJson,
  opts: AcceptOpts,
): Promise<boolean> {
  const { accept = [] } = opts;
  const [spec, after] = [decodeBody(serviceSpec, Spec), decodeBody(serviceSpec, wanted)];
  const text = secondWriterText(
    { spec, previousSpec: PreviousSpec && decodeBody(serviceSpec, PreviousSpec) },
    after,
  );
  if (text === undefined || acceptsByLabel(after, 'second-writer')) return false;
  const acceptance = acceptanceOf('second-writer', shortName(spec.labels?.[STACK_LABEL] ?? '', spec.name));
  if (!accept.includes(acceptance) && !accept.includes(acceptanceOf('second-writer', spec.name))) {
    console.error(`DANGER (${acceptance}): ${text}`);
    if (!(await askAboutDangers(target, [acceptance], opts)))
      throw refused(`Nothing was changed. If you mean it, repeat the command with --accept ${acceptance}`);
  }
  return true;
}
