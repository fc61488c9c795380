import { checkName } from '#proto/api/user-names.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { defaultAudience, type TrustRule } from '#proto/types/access/oidc.ts';
import { newId } from '#proto/types/ids.ts';
import type { Stored } from '#proto/types/objects.ts';
import { requirePort } from '../login/rows.ts';
import { changedRights } from '../login/users.ts';
import type { RuleRequest } from './bodies.ts';
import type { OidcModules } from './modules.ts';
import { logoutsOf } from './rows.ts';
import { weaknessOf } from './weak-rules.ts';

const RULES_MAX = 1_000;

type NewRule = Omit<TrustRule, keyof Stored>;

/** Changes the rules for CI jobs. */
export class Rules {
  readonly #modules: OidcModules;

  constructor(modules: OidcModules) {
    this.#modules = modules;
  }

  /** Adds a rule, if its issuer answers, and returns it. */
  async add(
    request: RuleRequest,
  ): Promise<{ readonly rule: NewRule; readonly weakness: string | undefined }> {
    const { store, issuers, mutex } = this.#modules;
    // Checked before the issuer is asked, and again because that takes time.
    await issuers.fresh(this.#ruleOf(request)).check();
    return await mutex.run(async () => {
      const trustRule = this.#ruleOf(request);
      await store.update({ changes: [{ kind: 'putTrustRule', trustRule }] });
      return { rule: trustRule, weakness: weaknessOf(store.view(), trustRule) };
    });
  }

  /** Removes a rule with the credentials of its jobs. */
  remove(name: string): Promise<void> {
    const { store, mutex } = this.#modules;
    return mutex.run(async () => {
      const view = store.view();
      const rule = view.trustRules.get(name);
      if (rule === undefined)
        throw new ShoalError('NOT_FOUND', `rule ${name} not found: "shoal trust ls" lists the rules`);
      const logouts = logoutsOf(view, ({ source }) => source === rule.source);
      await store.update({ changes: [...logouts, { kind: 'delete', table: 'trustRule', id: name }] });
    });
  }

  #ruleOf({ isAdministrator = false, grants = [], ...request }: RuleRequest): NewRule {
    const { store, random } = this.#modules;
    const view = store.view();
    checkName('rule', request.id);
    if (view.trustRules.get(request.id) !== undefined)
      throw new ShoalError(
        'CONFLICT',
        `rule ${request.id} already exists: remove it, or choose another name`,
      );
    if (view.trustRules.size >= RULES_MAX)
      throw invalid(
        `the cluster has ${RULES_MAX} rules, which is the limit: remove some with "shoal trust rm"`,
      );
    if (!isAdministrator && grants.length === 0)
      throw invalid('a rule needs a role: give --role ROLE --project NAME');
    const rights = changedRights(view, { isAdministrator, grants: [] }, { grants });
    const audience = request.audience ?? audienceOf(requirePort(view).hosts);
    return { ...request, source: newId(random), audience, rights };
  }
}

function audienceOf([host]: readonly string[]): string {
  if (host !== undefined) return defaultAudience(host);
  throw invalid(
    'a rule needs an audience: give --audience, or give the cluster a name with "shoal access enable --host NAME"',
  );
}
