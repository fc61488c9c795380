import type { PullPolicyJson } from '#proto/api/stacks.ts';
import { type ServiceContext, serviceNameOf } from './project.ts';

type Policy = Pick<PullPolicyJson, 'Policy' | 'Seconds'>;

const UNIT_SECONDS = { w: 604_800, d: 86_400, h: 3_600, m: 60, s: 1 } as const;

const NAMED = new Map<string, Policy>([
  ['always', { Policy: 'always' }],
  ['missing', { Policy: 'missing' }],
  ['if_not_present', { Policy: 'missing' }],
  ['never', { Policy: 'never' }],
  ['build', { Policy: 'never' }],
  ['daily', { Policy: 'refresh', Seconds: UNIT_SECONDS.d }],
  ['weekly', { Policy: 'refresh', Seconds: UNIT_SECONDS.w }],
]);

/** Translates `pull_policy`. Returns nothing if the service has none, or its image can only be built. */
export function pullPoliciesOf(context: ServiceContext): PullPolicyJson[] {
  const { build, image } = context.service;
  const policy = policyOf(context);
  if (policy === undefined || (build && (image === undefined || policy.Policy === 'never'))) return [];
  return [
    { Service: serviceNameOf(context.project, context.name), ...policy, ...(build && { OrBuild: true }) },
  ];
}

function policyOf({ service, warn, refuse }: ServiceContext): Policy | undefined {
  const { pull_policy: word, pull_refresh_after: after } = service;
  if (after !== undefined && word !== 'refresh')
    warn('pull_refresh_after', `has no effect with this policy: write "pull_policy: every_${after}"`);
  if (word === undefined) return undefined;
  if (word === 'refresh' && after === undefined) {
    warn(
      'pull_policy',
      'Compose gives no period for refresh, so each deployment pulls: write a policy such as every_12h',
    );
    return NAMED.get('always');
  }
  const written = word === 'refresh' ? `every_${after}` : word;
  const policy = NAMED.get(written) ?? periodOf(written);
  if (policy === undefined)
    refuse(
      'pull_policy',
      `expected ${[...NAMED.keys()].join(', ')} or a period such as every_1d12h, found ${written}`,
    );
  return policy;
}

function periodOf(written: string): Policy | undefined {
  if (!/^every_(\d{1,9}[wdhms]){1,5}$/.test(written)) return undefined;
  const Seconds = [...written.matchAll(/(\d+)(\w)/g)].reduce(
    (sum, [, count, unit]) => sum + Number(count) * UNIT_SECONDS[unit as keyof typeof UNIT_SECONDS],
    0,
  );
  return { Policy: 'refresh', Seconds };
}
