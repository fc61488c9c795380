import { spawnSync } from 'node:child_process';
import { type Stats, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { decodeFileName } from '#proto/image/tar-entry.ts';
import { comparableName, withParents } from '#proto/types/volumes/folders.ts';

export const GIT_LIMITS = { timeout: 60_000, maxBuffer: 256 * 1024 * 1024, encoding: 'latin1' } as const;

export interface Tracked {
  /** As Git spells it. */
  readonly name: string;
  /** 0644 or 0755. */
  readonly mode: number;
}

/** A Git repository. Names are in latin1 form, with a leading slash. If Git fails, it tracks nothing. */
export class Repository {
  readonly #top: string;
  readonly #answers = new Map<string, string>();
  #index: Map<string, Tracked> | undefined;
  #converted: Set<string> | undefined;

  constructor(top: string) {
    this.#top = decodeFileName(top);
  }

  /** A folder is tracked if something in it is. */
  tracked(name: string): Tracked | undefined {
    this.#index ??= this.#readIndex();
    return this.#index.get(name) ?? this.#index.get(`~${comparableName(name)}`);
  }

  /** Whether the file has CRLF here, and LF in a checkout on Linux. */
  isConverted({ name }: Tracked): boolean {
    this.#converted ??= new Set(
      this.#list('--eol').flatMap(([facts, each]) =>
        /^i\/lf +w\/crlf /.test(facts) && !/eol=crlf|attr\/-text/.test(facts) ? each : [],
      ),
    );
    return this.#converted.has(name);
  }

  /** A file that only Git writes, so it has the owner and the umask of the checkout. */
  get sample(): Stats | undefined {
    const path = decodeFileName(this.#git('rev-parse', '--git-path', 'HEAD')).trim();
    return path === '' ? undefined : statSync(resolve(this.#top, path), { throwIfNoEntry: false });
  }

  /** The commit with its last tag; empty without a commit. */
  get version(): string {
    return this.#git('describe', '--tags', '--always', '--long', '--abbrev=40');
  }

  #readIndex(): Map<string, Tracked> {
    const index = new Map<string, Tracked>();
    for (const [facts, file] of this.#list('--stage'))
      for (const name of withParents(file).filter((each) => !index.has(each))) {
        const tracked = { name, mode: name === file && facts.startsWith('100644') ? 0o644 : 0o755 };
        index.set(name, tracked).set(`~${comparableName(name)}`, tracked);
      }
    return index;
  }

  #list(option: string): [facts: string, name: string][] {
    const lines = this.#git('ls-files', '-z', option).matchAll(/([^\t]*)\t([^\0]+)\0/g);
    return Array.from(lines, ([, facts = '', path]) => [facts, `/${path}`]);
  }

  #git(...args: readonly string[]): string {
    const known = this.#answers.get(args.join());
    if (known !== undefined) return known;
    const { status, stdout } = spawnSync('git', args, { cwd: this.#top, ...GIT_LIMITS });
    const answer = status === 0 ? stdout : '';
    this.#answers.set(args.join(), answer);
    return answer;
  }
}
