import test from 'ava';
import { setRepository } from '#test/support/databases/database-backups.ts';
import { withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { MONGO } from '#test/support/gallery/applications/mongo.ts';
import { WORDPRESS } from '#test/support/gallery/applications/wordpress.ts';
import { assertExit } from '#test/support/gallery/first-deployments.ts';
import { Records } from '#test/support/gallery/records.ts';
import { Stack } from '#test/support/gallery/stack.ts';

const TEST_MS_MAX = 15 * 60_000;

const CASES = [
  {
    title: 'a MongoDB replica set finds its members by the host names of production',
    application: MONGO,
    service: 'second',
    check: `mongo --quiet first/shop --eval 'assert.soon(() => db.hello().isWritablePrimary, "no primary", 60000);
      assert.eq(db.records.find().itcount(), ${MONGO.imported + 1});
      db.records.insertOne({ number: 0 }, { writeConcern: { w: 2, wtimeout: 60000 } })'`,
  },
  {
    title: 'WordPress starts from the folders of its project',
    application: WORDPRESS,
    service: 'wordpress',
    check: `find /var/www/wp-content/uploads -type f -print -delete | grep . && php -r '
      $db = new mysqli("db", "wordpress", getenv("WORDPRESS_DB_PASSWORD"), "wordpress");
      $db->query("delete from wp_posts");
      exit($db->affected_rows > 0 ? 0 : 1);'`,
  },
];

for (const { title, application, service, check } of CASES)
  test.serial(`backup test: ${title}, and the check changes only the copy`, (t) => {
    t.timeout(TEST_MS_MAX);
    return withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
      const stack = new Stack(application, cluster);
      await stack.buildImages();
      await setRepository(cluster);
      await cluster.shoal('m1', ['swarm', 'update', '--label-add', 'shoal.backup.mode=pause']);
      assertExit(t, await stack.deploy(1), 0);
      const records = await Records.install(application, stack);
      await records.add();
      const volumes = await cluster.lines('m1', 'volume', 'ls', '-q');
      for (const { Name } of await cluster.get<{ Name: string }[]>('m1', '/shoal/volumes'))
        await cluster.shoal('m1', ['volume', 'backup', Name]);
      await records.add();
      const options = ['--service', service, '--check', check];
      assertExit(t, await cluster.tryShoal('m1', ['backup', 'test', application.name, ...options]), 0);
      await records.verify();
      t.deepEqual(await cluster.lines('m1', 'volume', 'ls', '-q'), volumes);
    });
  });
