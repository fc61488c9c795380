import { execFileSync } from 'node:child_process';

const DECOMPOSED = 'é'.normalize('NFD');

/** Scripts that turn the repository `$0` into a checkout in the working directory. Names with accents begin with é. */
export const LAPTOPS = {
  CI: 'git clone -q "$0" .',
  'umask 002': 'umask 002; git clone -q "$0" .',
  'umask 027': 'umask 027; git clone -q "$0" .',
  'umask 077': 'umask 077; git clone -q "$0" .',
  'a drive of Windows': 'git -c core.autocrlf=true clone -q "$0" .; chmod -R 777 .',
  'the Finder': `git clone -q "$0" .
    for file in */é*; do mv "$file" "\${file%/*}/${DECOMPOSED}\${file#*/é}"; echo Bud1 >"\${file%/*}/.DS_Store"; done`,
} as const;

export function commitAll(cwd: string): string {
  const commit = 'git -c user.name=a -c user.email=a@example.com -c commit.gpgsign=false commit -qm files';
  execFileSync('sh', ['-ec', `git init -q; git add -A; ${commit}`], { cwd, stdio: 'pipe' });
  return cwd;
}

export function cloneAs(laptop: keyof typeof LAPTOPS, origin: string, cwd: string): string {
  execFileSync('sh', ['-ec', `umask 022; ${LAPTOPS[laptop]}`, origin], { cwd });
  return cwd;
}
