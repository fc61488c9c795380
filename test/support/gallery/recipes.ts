import { leanArchive, type Recipe } from '../debian/root-folder.ts';

const CONDA = 'micromamba create --yes --quiet --always-copy --override-channels --channel conda-forge';
const MONGO = 'mongo mongod mongodump mongorestore';

/** The programs of each image. test/data/gallery/images adds entrypoints and settings. */
export const RECIPES = {
  postgres: {
    packages: ['postgresql-15'],
    without: [
      '/var/lib/postgresql/*',
      '/usr/lib/*/lib{LLVM,z3}*',
      '/usr/lib/postgresql/*/lib/{bitcode,llvm*}',
    ],
  },
  mariadb: {
    packages: ['mariadb-server'],
    without: [
      '/var/lib/mysql/*',
      '/usr/bin/{aria_,myisam,innochecksum}*',
      '/usr/bin/mariadb-{binlog,check,conv,import,plugin,show,slap,tzinfo,waitpid}*',
    ],
  },
  rabbitmq: {
    packages: ['rabbitmq-server'],
    without: ['/var/lib/rabbitmq/{*,.erlang.cookie}', '/usr/lib/python3*'],
  },
  django: { packages: ['python3-django', 'python3-celery', 'gunicorn'] },
  // Release 5 is the last with a shell.
  mongo: {
    packages: ['passwd'],
    steps: [
      `${CONDA} --prefix "$1/conda" mongodb=5 mongo-tools=100`,
      'mkdir -p "$1/opt/bin" "$1/opt/lib"',
      `cd "$1/conda/bin" && cp $(ldd ${MONGO} | grep -o '/[^ ]*/conda/[^ ]*' | sort -u) ../../opt/lib`,
      `cd "$1/conda/bin" && mv ${MONGO} ../../opt/bin`,
    ],
    without: ['/conda'],
  },
  wordpress: {
    packages: ['wordpress', 'wordpress-theme-twentytwentythree', 'apache2', 'libapache2-mod-php'],
    without: ['/usr/bin/maria*'],
  },
  prometheus: { packages: ['prometheus', 'busybox'], without: ['/usr/bin/promtool'] },
} as const satisfies Record<string, Recipe>;

export type ImageName = keyof typeof RECIPES;

/** Fills the cache, so that the tests need no network. */
export async function fetchGalleryPackages(): Promise<void> {
  for (const [name, recipe] of Object.entries(RECIPES)) await leanArchive(name, recipe);
}
