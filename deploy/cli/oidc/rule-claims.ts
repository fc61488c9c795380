import type { ClaimView } from '#proto/api/single-sign-on.ts';

/* Translates the options of `shoal trust add` into the claims of a rule. */

export interface ClaimOpts {
  readonly github?: string;
  readonly gitlab?: string;
  readonly issuer?: string;
  readonly repository?: string;
  readonly ref?: string;
  readonly environment?: string;
  readonly claim?: readonly string[];
}

interface RuleClaims {
  readonly Issuer: string;
  readonly Repository: ClaimView;
  readonly Conditions: readonly ClaimView[];
  readonly NameClaim?: string;
  readonly ActorClaim?: string;
}

/** Repositories are named by id, because another owner can take a name that was given up. */
const SYSTEMS = {
  github: {
    issuer: 'https://token.actions.githubusercontent.com',
    claims: { id: 'repository_id', ref: 'ref', name: 'repository', actor: 'actor' },
    findId: '"gh api repos/OWNER/NAME --jq .id" prints it',
  },
  gitlab: {
    issuer: 'https://gitlab.com',
    // GitLab's `ref` does not tell a branch from a tag.
    claims: { id: 'project_id', ref: 'ref_path', name: 'project_path', actor: 'user_login' },
    findId: 'the project shows it under Settings > General',
  },
} as const;

export function ruleClaims(opts: ClaimOpts): RuleClaims {
  if ([opts.github, opts.gitlab, opts.repository].filter((each) => each !== undefined).length !== 1)
    throw new Error('name the repository with one of --github ID, --gitlab ID and --repository CLAIM=VALUE');
  const others = (opts.claim ?? []).map((text) => parseClaim('--claim', text));
  if (opts.github !== undefined) return ofSystem('github', opts.github, opts, others);
  if (opts.gitlab !== undefined) return ofSystem('gitlab', opts.gitlab, opts, others);
  if (opts.issuer === undefined) throw new Error('--repository needs --issuer URL');
  if (opts.ref !== undefined || opts.environment !== undefined)
    throw new Error(
      '--ref and --environment need --github or --gitlab: for other issuers, use --claim CLAIM=VALUE',
    );
  return {
    Issuer: opts.issuer,
    Repository: parseClaim('--repository', opts.repository ?? ''),
    Conditions: others,
  };
}

function ofSystem(
  system: keyof typeof SYSTEMS,
  id: string,
  opts: ClaimOpts,
  others: ClaimView[],
): RuleClaims {
  const { issuer, claims, findId } = SYSTEMS[system];
  if (!/^[1-9]\d*$/.test(id))
    throw new Error(
      `--${system} ${id}: expected the number of the repository, which never passes to another: ${findId}`,
    );
  const { ref, environment } = opts;
  const Conditions = [
    ...(ref === undefined ? [] : [{ Claim: claims.ref, Value: fullRef(ref) }]),
    ...(environment === undefined ? [] : [{ Claim: 'environment', Value: environment }]),
    ...others,
  ];
  if (Conditions.length === 0)
    throw new Error(
      "say which jobs the rule is for: give --ref BRANCH or --environment NAME, or --ref '*' for all branches",
    );
  const Repository = { Claim: claims.id, Value: id };
  return {
    Issuer: opts.issuer ?? issuer,
    Repository,
    Conditions,
    NameClaim: claims.name,
    ActorClaim: claims.actor,
  };
}

function fullRef(ref: string): string {
  if (ref === '') throw new Error('--ref is empty: expected a branch, or refs/tags/NAME');
  return ref.startsWith('refs/') ? ref : `refs/heads/${ref}`;
}

function parseClaim(option: string, text: string): ClaimView {
  const [, Claim, Value] = /^([^=]+)=(.+)$/.exec(text) ?? [];
  if (Claim === undefined || Value === undefined) throw new Error(`${option} ${text}: expected CLAIM=VALUE`);
  return { Claim, Value };
}
