import test from 'ava';
import * as ts from 'typescript/ast';
import { readFiles } from './run/files.ts';
import { parse } from './support/syntax.ts';

/** The terms that Docker's users search for, each with the words that it replaces in every context. */
const TERMS: Readonly<Record<string, RegExp>> = {
  'roll back': /(go|goes|going|gone|went) back/,
  response: /(an|no|the|its|whole) answer/,
  respond: /(not|cannot|no longer) answer(s|ed)?/,
  '5xx': /status from 500/,
  CPU: /processors?/,
  cgroup: /control groups?/,
  // "certificate signed by unknown authority" is Docker's own error.
  CA: /(?<!certificate |unknown )authorit(y|ies)/,
  directory: /(sub)?folders?/,
  'anonymous volume': /volumes? without a name/,
  autoscaling: /follow(s|ing)? (the|its|their) load/,
  'cron job': /jobs? with a schedule/,
  'GitHub or GitLab': /forges?/,
  'stops responding': /(falls?|fell|fallen) silent/,
  unreachable: /cut off from/,
};

/** Whole words only: no part of a label, path, option or shell variable. */
const RULES = Object.entries(TERMS).map(([term, { source }]) => ({
  term,
  pattern: new RegExp(`(?<![\\w/.$-])(${source})(?![\\w/=-]|\\.\\w)`, 'i'),
}));

/** The subject of a stored root certificate. */
const CA_SUBJECT = 'Shoal cluster authority ';
/** A script for HAProxy, whose comments are inside a literal. */
const LUA_SCRIPT = 'agent/ingress/plan/before-3/cut-messages.ts';

/** Returns a line for each unwanted word in a file's string literals. A literal without a space is a name or a value. */
function findingsIn(path: string, text: string): string[] {
  const rules = RULES.filter(({ pattern }) => pattern.test(text));
  if (rules.length === 0) return [];
  return literalsOf(parse(path, text))
    .filter((literal) => literal.includes(' ') && literal !== CA_SUBJECT)
    .flatMap((literal) =>
      rules.flatMap(({ term, pattern }) => {
        const found = pattern.exec(literal)?.[0];
        return found === undefined ? [] : `${path}: write "${term}", not "${found}"`;
      }),
    );
}

function literalsOf(source: ts.SourceFile): string[] {
  const literals: string[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node)) literals.push(node.text);
    node.forEachChild(visit);
  };
  visit(source);
  return literals;
}

test("wording: the texts of the product use Docker's words", (t) => {
  const files = readFiles('*.ts', ':!test', ':!*/test/*', ':!proto/gen', `:!${LUA_SCRIPT}`);
  t.true(files.length > 0);
  t.deepEqual(
    files.flatMap(({ path, text }) => findingsIn(path, text)),
    [],
  );
});

test('wording: strings and templates count; comments, names, labels and paths do not', (t) => {
  const text = `// a folder
    const folder = ['folder', 'GET /shoal/folders', 'set shoal.host-folder.follow', 'rm "$folder"'];
    fail('No processor.', \`\${folder} went back\`);`;
  t.deepEqual(findingsIn('a.ts', text), [
    'a.ts: write "CPU", not "processor"',
    'a.ts: write "roll back", not "went back"',
  ]);
});
