import test from 'ava';
import { isOlder, PREVIOUS_VERSION } from '#proto/types/version.ts';
import { readFiles } from '../../../run/files.ts';
import { PREVIOUS_RELEASE } from '../../../support/releases.ts';

/*
 * Only the previous release can run beside this one. A mark or gate that it satisfies has no effect any more: delete it, with
 * the code for older nodes.
 */

const SERVER_CODE = /^(proto|manager|scheduler|agent)\/(?!gen\/|raft\/)/;
/** These name a release for another purpose. */
const NO_GATES = /\b(PREVIOUS_VERSION|UNNAMED_RELEASE) = /;

/** Returns the lines with a string that is the previous release or an older one. */
function outdatedLines(text: string): string[] {
  const isOutdated = (line: string): boolean =>
    line.matchAll(/['"`](\d+\.\d+\.0)['"`]/g).some(([, release = '']) => !isOlder(PREVIOUS_RELEASE, release));
  return text.split('\n').filter((line) => isOutdated(line) && !NO_GATES.test(line));
}

test('marks: no mark or gate names a release that the previous release satisfies', (t) => {
  const files = readFiles('*.ts').filter(({ path }) => SERVER_CODE.test(path));
  t.true(files.some(({ path }) => path === 'manager/store/releases.ts'));
  t.deepEqual(
    files.flatMap(({ path, text }) => outdatedLines(text).map((line) => `${path}: ${line.trim()}`)),
    [],
  );
});

test('marks: those of the previous and of older releases are found, those of later ones are not', (t) => {
  const outdated = [
    `since({ release: '${PREVIOUS_RELEASE}', what: 'jobs' }, flag)`,
    "const SINCE = '0.2.0';",
  ];
  t.deepEqual(outdatedLines([...outdated, "managersRun(view, '99.0.0')"].join('\n')), outdated);
});

test('marks: stored values without a mark name the last published release', (t) => {
  t.is<string, string>(PREVIOUS_VERSION, PREVIOUS_RELEASE);
});
