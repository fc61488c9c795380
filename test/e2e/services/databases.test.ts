import test from 'ava';
import { installDatabaseImage } from '#test/support/databases/database-image.ts';
import { moveDatabases } from '#test/support/databases/database-moves.ts';
import { POSTGRES, REDIS, SQLITE } from '#test/support/databases/databases.ts';
import { withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { sized } from '#test/support/suite.ts';

/* The short form of test/release/databases.test.ts. */

test('databases under load: lose no commit in drains, also if a daemon is killed', async (t) => {
  const databases = sized({ short: [SQLITE], full: [POSTGRES, SQLITE, REDIS] });
  await withCluster(t, { managers: 3, workers: 0 }, async (cluster) => {
    await installDatabaseImage(cluster, databases);
    await moveDatabases(t, cluster, { databases, moves: 2, seed: 1 });
  });
});
