/* Which jobs of the release tests have passed with the files as they are now. */
import { hash } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { git, REPO } from './files.ts';

type Outcome = 'passed' | 'failed';

export class ReleaseRecord {
  /** The commit, followed by a hash of the changes that are not committed. */
  readonly state: string;
  readonly #path: string;

  constructor(state = currentState(), folder = join(REPO, '.cache/release')) {
    this.state = state;
    this.#path = join(folder, state);
  }

  /** Returns the outcome of the job's last run, if it has run. */
  outcomeOf(part: string, job: string): Outcome | undefined {
    const lines = existsSync(this.#path) ? readFileSync(this.#path, 'utf8').split('\n') : [];
    return lines.findLast((line) => line.endsWith(` ${part}: ${job}`))?.split(' ')[0] as Outcome | undefined;
  }

  /** Writes at once, so that an interrupted run can resume. */
  add(part: string, job: string, outcome: Outcome): void {
    mkdirSync(dirname(this.#path), { recursive: true });
    appendFileSync(this.#path, `${outcome} ${part}: ${job}\n`);
  }
}

function currentState(): string {
  const [commit = ''] = git('rev-parse', '--short=12', 'HEAD');
  const added = git('ls-files', '--others', '--exclude-standard');
  const changes = [
    ...git('diff', 'HEAD'),
    ...added,
    ...(added.length > 0 ? git('hash-object', '--', ...added) : []),
  ];
  return changes.length === 0 ? commit : `${commit}+${hash('sha256', changes.join('\n')).slice(0, 8)}`;
}
