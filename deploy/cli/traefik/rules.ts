import { HOSTS, PATH } from '#proto/types/settings/http-types.ts';

/* Reads the rule of a Traefik router, in the syntax of its versions 2 and 3. */

/** The requests for one host and below one path. */
export interface Scope {
  /** Absent for all hosts. */
  readonly host?: string;
  readonly path: string;
}

export interface Rule {
  /** Together they contain every request that the rule matches. */
  readonly scopes: readonly Scope[];
  /** The first part of the rule that routes cannot express. With it, the scopes contain other requests, too. */
  readonly unsupported?: string;
}

const TOKEN = /\s*(&&|\|\||[!(),]|\w+|`[^`]*`|"[^"]*")/gy;
const EVERYTHING: readonly Scope[] = [{ path: '/' }];
/** Limits on the scopes, whose number each `&&` multiplies, and on the depth of the parser's calls. */
const SCOPES_MAX = 1_000;
const TOKENS_MAX = 1_000;

/** Never throws: a rule that cannot be read may match any request. */
export function parseRule(text: string): Rule {
  const matches = [...text.matchAll(TOKEN)];
  const isWhole = matches.map(([all]) => all).join('') === text.trimEnd() && matches.length <= TOKENS_MAX;
  const parser = new RuleParser(matches.map(([, token = '']) => token));
  try {
    if (isWhole) return parser.rule();
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  return { scopes: EVERYTHING, unsupported: 'a syntax that Shoal cannot read' };
}

/** Whether a request can be in both scopes. For Traefik, a prefix need not end at a slash. */
export function scopesOverlap(a: Scope, b: Scope): boolean {
  const isSameHost = a.host === undefined || b.host === undefined || a.host === b.host;
  return isSameHost && (a.path.startsWith(b.path) || b.path.startsWith(a.path));
}

class RuleParser {
  readonly #tokens: string[];
  #unsupported: string | undefined;

  constructor(tokens: readonly string[]) {
    this.#tokens = [...tokens];
  }

  rule(): Rule {
    const scopes = this.#any();
    if (this.#tokens.length > 0) throw new SyntaxError('text after the rule');
    return { scopes, ...(this.#unsupported === undefined ? {} : { unsupported: this.#unsupported }) };
  }

  #any(): readonly Scope[] {
    const scopes = [...this.#all()];
    while (this.#takes('||')) scopes.push(...this.#all());
    return scopes;
  }

  #all(): readonly Scope[] {
    let scopes = this.#one();
    while (this.#takes('&&')) {
      const others = this.#one();
      if (scopes.length * others.length > SCOPES_MAX) throw new SyntaxError('too many alternatives');
      scopes = scopes.flatMap((a) =>
        others.filter((b) => scopesOverlap(a, b)).map((b) => intersection(a, b)),
      );
    }
    return scopes;
  }

  #one(): readonly Scope[] {
    if (this.#takes('!')) {
      this.#unsupported ??= 'a negation';
      this.#one();
      return EVERYTHING;
    }
    const scopes = this.#takes('(') ? this.#any() : this.#matcher();
    if (!this.#takes(')')) throw new SyntaxError('missing parenthesis');
    return scopes;
  }

  /** Reads a matcher up to its closing parenthesis. */
  #matcher(): readonly Scope[] {
    const name = this.#tokens.shift() ?? '';
    if (!this.#takes('(')) throw new SyntaxError('missing parenthesis');
    const values = [this.#text()];
    while (this.#takes(',')) values.push(this.#text());
    return values.map((value) => this.#scopeOf(name, value));
  }

  #scopeOf(matcher: string, value: string): Scope {
    const kind = matcher.toLowerCase();
    const [host, ...more] = (kind === 'host' && !value.includes('*') ? HOSTS.parse(value) : undefined) ?? [];
    if (host !== undefined && more.length === 0) return { host, path: '/' };
    const path = kind === 'pathprefix' || kind === 'path' ? PATH.parse(value) : undefined;
    if (path === undefined || kind === 'path') this.#unsupported ??= `${matcher}(\`${value}\`)`;
    return { path: path ?? '/' };
  }

  #text(): string {
    const token = this.#tokens.shift() ?? '';
    if (!/^[`"]/.test(token)) throw new SyntaxError('missing text');
    return token.slice(1, -1);
  }

  #takes(token: string): boolean {
    return this.#tokens[0] === token && this.#tokens.shift() !== undefined;
  }
}

function intersection(a: Scope, b: Scope): Scope {
  const host = a.host ?? b.host;
  return { ...(host === undefined ? {} : { host }), path: a.path.length > b.path.length ? a.path : b.path };
}
