import test from 'ava';
import { withDumps } from '#test/support/gallery/dumps.ts';
import { withoutMongoLog } from '#test/support/gallery/mongo-shell.ts';
import { waitFor } from '#test/support/wait-for.ts';

const MEMBER = `install -m 400 -o mongodb <(echo keyfortests) /tmp/key
exec entrypoint --replSet rs0 --keyFile /tmp/key --setParameter shutdownTimeoutMillisForSignaledShutdown=100`;
/** Fills the oplog while the dump runs. At every moment, the counter is that of the last entry, or the one before. */
const WRITE = `db = db.getSiblingDB('archive');
  for (let number = 1; !db.end.findOne(); number++) {
    db.entries.insertOne({ _id: number });
    db.counter.updateOne({}, { $set: { number } }, { upsert: true });
    sleep(5);
  }`;
const LAG = "db = db.getSiblingDB('archive'); db.entries.countDocuments({}) - db.counter.findOne().number";

test.serial("the manual's recipe restores MongoDB exactly, and fails for a cut dump", (t) =>
  withDumps(t, { server: 'mongo' }, async (database) => {
    await database.start({ environment: { MONGO_INITDB_ROOT_USERNAME: '' } });
    await database.fillAndBackUp();
    await database.assertRestores();
    await database.assertRefusesCutDumps(/Failed: .*archive/);
  }),
);

test.serial('it restores one moment of a replica set with authentication', (t) =>
  withDumps(t, { server: 'mongo' }, async (database) => {
    const run = (script: string) =>
      database.stack.exec('client', 'mongo', '--quiet', 'db/shop', '-ushop', '-pshop', '--eval', script);
    await database.start({ entrypoint: ['bash', '-c', MEMBER] });
    await waitFor('the set has a primary', () => run('rs.initiate(); assert(db.hello().isWritablePrimary)'));
    const backUp = async (): Promise<void> => {
      await database.fillAndBackUp();
      await run("db.getSiblingDB('archive').end.insertOne({})");
    };
    await Promise.all([run(WRITE), backUp()]);
    await database.assertRestores();
    t.regex(withoutMongoLog(await run(LAG)), /^[01]$/);
  }),
);
