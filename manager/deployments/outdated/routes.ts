import type { ImageTagView } from '#proto/api/releases.ts';
import { implement } from '#proto/api/routes.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, json } from '#proto/http/types.ts';
import { timestamp } from '../../api/convert/time.ts';
import type { Handlers } from '../../api/handlers.ts';
import { servicesOfStack, stackOf } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import { loginsIn } from '../api/logins.ts';
import { stackNotFound } from '../history/history.ts';
import { type TagUse, tagUsesOf } from '../history/tag-uses.ts';
import { type TagVerdicts, updatesOf } from '../history/tag-verdicts.ts';
import type { ImageChecks } from './checks.ts';

export interface ImageCheckManager {
  readonly imageChecks: ImageChecks;
}

/** A manager waits 40 seconds for the leader. */
const CHECK_MS_MAX = 30_000;

/** Returns the routes of `shoal image outdated`. The leader responds, because it has the verdicts and the pauses of registries. */
export function imageCheckRoutes(
  { writes }: Handlers<ImageCheckManager>,
  { clock }: { readonly clock: Pick<Clock, 'timer'> },
): Route[] {
  return [
    implement(
      'GET /shoal/images/tags',
      writes(async ({ store, imageChecks }, request) => {
        const view = store.view();
        return json(tagViews(view, usesIn(view, request), imageChecks));
      }),
    ),
    implement(
      'POST /shoal/images/check',
      writes(async ({ store, imageChecks }, request) => {
        const logins = loginsIn(await request.json<unknown>());
        const [view, late] = [store.view(), new AbortController()];
        const uses = usesIn(view, request);
        const reason = new Error(
          `its turn did not come in ${CHECK_MS_MAX / 1_000} s: check one stack at a time`,
        );
        const cancel = clock.timer(CHECK_MS_MAX, () => late.abort(reason));
        await imageChecks.check(uses, logins, AbortSignal.any([request.signal, late.signal])).finally(cancel);
        return json(tagViews(view, uses, imageChecks));
      }),
    ),
  ];
}

function usesIn(view: StoreView, { query }: ApiRequest): TagUse[] {
  const stack = query.get('stack');
  const services = stack === null ? [...view.services.all()] : servicesOfStack(view, stack);
  if (stack !== null && services.length === 0) throw stackNotFound(stack);
  return services
    .sort((a, b) => (a.spec.name < b.spec.name ? -1 : 1))
    .flatMap((service) => tagUsesOf(view, service));
}

function tagViews(view: StoreView, uses: readonly TagUse[], verdicts: TagVerdicts): ImageTagView[] {
  const commands = updatesOf(view, uses, verdicts);
  return uses.map((use) => {
    const [verdict, Stack, Next] = [verdicts.of(use), stackOf(use.service), commands.get(use)];
    return {
      Service: use.service.spec.name,
      ...(Stack !== undefined && { Stack }),
      Tag: use.tag,
      IsBase: use.kind === 'base',
      State: verdict?.state ?? 'unknown',
      ...(verdict ? { CheckedAt: timestamp(verdict.checkedAtMs) } : { Reason: 'it was not checked yet' }),
      ...(verdict?.reason !== undefined && { Reason: verdict.reason }),
      ...(Next !== undefined && { Next }),
    };
  });
}
