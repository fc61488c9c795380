import type { ClaimValue, TrustRule } from '#proto/types/access/oidc.ts';
import { type Claims, listClaim, printable, textClaim } from './claims.ts';

/* Which rule accepts the token of a CI job. */

export interface Verdict {
  /** The rule whose issuer must have signed the token, and which gives the rights unless there is a refusal. */
  readonly rule: TrustRule;
  /** Concerns only the rules of the job's own repository. */
  readonly refusal?: string;
}

/** Returns undefined if no rule names the token's issuer, audience and repository. */
export function judgeJob(rules: readonly TrustRule[], claims: Claims): Verdict | undefined {
  const own = rules.filter((rule) => concerns(rule, claims));
  const accepting = own.filter((each) => unmet(each, claims).length === 0);
  const [rule] = [...accepting, ...own];
  if (rule === undefined) return undefined;
  if (accepting.length === 1) return { rule };
  const refusal =
    accepting.length === 0
      ? `${own.map((each) => differences(each, claims)).join('; ')}: an administrator can add a rule with "shoal trust add"`
      : `several rules accept the job (${accepting.map(({ id }) => id).join(', ')}): choose one with --rule`;
  return { rule, refusal };
}

function concerns({ issuer, audience, repository }: TrustRule, claims: Claims): boolean {
  return (
    claims['iss'] === issuer &&
    listClaim(claims, 'aud')?.includes(audience) === true &&
    textClaim(claims, repository.claim) === repository.value
  );
}

function unmet({ conditions }: TrustRule, claims: Claims): ClaimValue[] {
  return conditions.filter(({ claim, value }) => {
    const found = textClaim(claims, claim);
    return !(value.endsWith('*') ? found?.startsWith(value.slice(0, -1)) : found === value);
  });
}

function differences(rule: TrustRule, claims: Claims): string {
  const parts = unmet(rule, claims).map(
    ({ claim, value }) =>
      `${claim}=${value} (the token has ${printable(textClaim(claims, claim) ?? 'none')})`,
  );
  return `rule ${rule.id} needs ${parts.join(' and ')}`;
}

/** Returns a job's name in histories and the audit log: `ci:RULE:REPOSITORY:ACTOR`. */
export function jobName({ id, nameClaim, actorClaim, repository }: TrustRule, claims: Claims): string {
  const parts = [
    textClaim(claims, nameClaim) ?? repository.value,
    textClaim(claims, actorClaim) ?? [],
  ].flat();
  return ['ci', id, ...parts.map((part) => printable(part))].join(':');
}
