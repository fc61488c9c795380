import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { busyboxContext } from '../busybox-image.ts';
import type { Laptop } from './laptop.ts';
import { debianArchive } from './root-folder.ts';

export const COUNTER_HOST = 'counter.internal';

const WEB = `COPY count /www/cgi-bin/count
RUN chmod +x /www/cgi-bin/count && echo hello >/www/index.html
EXPOSE 80
CMD ["/bin/sh", "-c", "trap 'kill $!; exit' TERM; httpd -f -p 80 -h /www & wait"]
`;
const COUNT = `#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
printf 'INCR visits\\r\\nQUIT\\r\\n' | nc db 6379 | head -n 1 | tr -d ':\\r'
`;
const DB = `FROM scratch
ADD redis.tar /
CMD ["redis-server", "--dir", "/data", "--appendonly", "yes", "--protected-mode", "no"]
`;
const COMPOSE = `name: counter
services:
  web:
    build: web
    deploy:
      replicas: 3
      labels: {shoal.http.host: ${COUNTER_HOST}}
  db:
    build: db
    volumes: ['data:/data']
volumes:
  data:
`;

/** Writes a project into the laptop's home folder: a site that counts its visits at /cgi-bin/count, in Redis. */
export async function writeCounterApp({ home }: Laptop): Promise<void> {
  writeFileSync(join(busyboxContext(join(home, 'web'), WEB), 'count'), COUNT);
  mkdirSync(join(home, 'db'));
  copyFileSync(await debianArchive(['redis-server']), join(home, 'db/redis.tar'));
  writeFileSync(join(home, 'db/Dockerfile'), DB);
  writeFileSync(join(home, 'compose.yaml'), COMPOSE);
}

/** Returns the number of this visit. */
export async function visit(laptop: Laptop, address: string): Promise<number> {
  const url = `https://${COUNTER_HOST}/cgi-bin/count`;
  return Number(
    await laptop.output(
      'curl',
      '-fsSk',
      '--max-time',
      '10',
      '--resolve',
      `${COUNTER_HOST}:443:${address}`,
      url,
    ),
  );
}
