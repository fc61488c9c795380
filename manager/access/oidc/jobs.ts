import { createHash } from 'node:crypto';
import { decodeJwt } from 'jose';
import type { LoginView } from '#proto/api/access.ts';
import { DAY_MS } from '#proto/base/duration.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { unauthenticated } from '#proto/http/access.ts';
import type { ApiRequest } from '#proto/http/types.ts';
import type { ClaimValue, SpentToken, TrustRule } from '#proto/types/access/oidc.ts';
import type { Stored } from '#proto/types/objects.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import { keyHolder } from '../login/clients.ts';
import type { JobRequest } from './bodies.ts';
import type { Claims } from './claims.ts';
import { listClaim, printable, textClaim } from './claims.ts';
import { CLOCK_TOLERANCE_SECONDS } from './issuer.ts';
import type { OidcModules } from './modules.ts';

const ACCESS_MS = 15 * 60_000;
/** A spent token is remembered until its end. GitLab's last as long as the job may run. */
const TOKEN_DAYS_MAX = 7;
/** The first limit keeps one repository from using up the second. */
const SPENT_PER_RULE_MAX = 2_000;
const SPENT_MAX = 20_000;

/** Exchanges the tokens of CI jobs for credentials. */
export class Jobs {
  readonly #modules: OidcModules;

  constructor(modules: OidcModules) {
    this.#modules = modules;
  }

  /** Tokens that are malformed, forged, expired, spent or meant for another cluster get the one refusal of bad credentials. */
  async logIn({ token, rule: ruleName, ...key }: JobRequest, note: ApiRequest['note']): Promise<LoginView> {
    const { store, clock, logins, mutex } = this.#modules;
    const { rule, claims } = await this.#accept(token, ruleName, note);
    const expiresAtMs = Math.ceil((Number(claims['exp']) + CLOCK_TOLERANCE_SECONDS + 1) * 1_000);
    const spent = { id: digestOf(token), rule: rule.id, expiresAtMs };
    const external = { source: rule.source, subject: spent.id, groups: [] };
    const login = { name: jobName(rule, claims), external, origin: `trust/${rule.id}` };
    return await mutex.run(() => {
      const nowMs = clock.wallMs();
      return logins.issue(
        { ...login, expiresAtMs: nowMs + ACCESS_MS },
        keyHolder(key),
        spendingOf(store.view(), spent, nowMs),
      );
    });
  }

  /** The claims choose the rule before they are verified, so that only an issuer that a rule names is ever asked. */
  async #accept(
    token: string,
    ruleName: string | undefined,
    note: ApiRequest['note'],
  ): Promise<{ readonly rule: TrustRule; readonly claims: Claims }> {
    const { store, issuers } = this.#modules;
    const rules = [...store.view().trustRules.all()].filter(({ id }) => id === (ruleName ?? id));
    const verdict = judgeJob(rules, unverifiedClaims(token));
    const verified = verdict && (await issuers.of(verdict.rule).verify(token));
    if (verified === undefined || verdict === undefined || 'problem' in verified) throw unauthenticated();
    note({ user: jobName(verdict.rule, verified.claims) });
    if (verdict.refusal !== undefined) throw new ShoalError('FORBIDDEN', verdict.refusal);
    return { rule: verdict.rule, claims: verified.claims };
  }
}

function unverifiedClaims(token: string): Claims {
  try {
    return decodeJwt(token);
  } catch {
    throw unauthenticated();
  }
}

/** Leaves out the signature, because one signature can be written in several valid ways. */
function digestOf(token: string): string {
  return createHash('sha256')
    .update(token.slice(0, token.lastIndexOf('.')))
    .digest('hex');
}

/** Returns the changes that mark a token as spent, and forget those that have expired. */
function spendingOf(view: StoreView, spentToken: Omit<SpentToken, keyof Stored>, nowMs: number): Change[] {
  const { id, rule, expiresAtMs } = spentToken;
  // The token may have expired since it was verified, and its row may be gone for that reason.
  if (view.spentTokens.get(id) !== undefined || expiresAtMs <= nowMs) throw unauthenticated();
  if (expiresAtMs > nowMs + TOKEN_DAYS_MAX * DAY_MS)
    throw invalid(
      `the job's token is valid for more than ${TOKEN_DAYS_MAX} days: shorten the job's time limit`,
    );
  const { valid = [], expired = [] } = Object.groupBy(view.spentTokens.all(), (row) =>
    row.expiresAtMs > nowMs ? 'valid' : 'expired',
  );
  if (valid.length >= SPENT_MAX || valid.filter((row) => row.rule === rule).length >= SPENT_PER_RULE_MAX)
    throw new ShoalError(
      'TOO_MANY_REQUESTS',
      'too many jobs have logged in lately: try again when their tokens have expired',
    );
  const removals = expired.map((row): Change => ({ kind: 'delete', table: 'spentToken', id: row.id }));
  return [...removals, { kind: 'putSpentToken', spentToken }];
}

/* Which rule accepts the token of a CI job. */

interface Verdict {
  /** The rule whose issuer must have signed the token, and which gives the rights unless there is a refusal. */
  readonly rule: TrustRule;
  /** Concerns only the rules of the job's own repository. */
  readonly refusal?: string;
}

/** Returns undefined if no rule names the token's issuer, audience and repository. */
function judgeJob(rules: readonly TrustRule[], claims: Claims): Verdict | undefined {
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
function jobName({ id, nameClaim, actorClaim, repository }: TrustRule, claims: Claims): string {
  const parts = [
    textClaim(claims, nameClaim) ?? repository.value,
    textClaim(claims, actorClaim) ?? [],
  ].flat();
  return ['ci', id, ...parts.map((part) => printable(part))].join(':');
}
